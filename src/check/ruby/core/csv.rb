# Reads comma-separated values (RFC 4180). With `headers`, each row is a Hash.
class CSV
  class MalformedCSVError < RuntimeError; end

  HEADER_CONVERTERS = { downcase: ->(name) { name.downcase },
                        symbol: ->(name) { name.downcase.gsub(/[^\s\w]/, '').split.join('_').to_sym } }.freeze

  class Table < Array
    attr_accessor :headers

    alias delete delete_at
    def [](*keys) = keys[0].is_a?(String) ? map { |row| row[keys[0]] } : slice(*keys)
  end

  class << self
    def parse(text, col_sep: ',', headers: false, row_sep: :auto, converters: nil, header_converters: nil, skip_blanks: false, &block)
      rows = rows_of(text, col_sep, row_sep).reject { |row| skip_blanks && row.empty? }
      names = [true, :first_row].include?(headers) ? rows.shift.to_a : headers
      Array(converters).each { |convert| rows.each { |row| row.map! { |field| field && convert.call(field) } } }
      if names
        Array(header_converters).each { |convert| names = names.map { |name| name && (HEADER_CONVERTERS[convert] || convert).call(name) } }
        rows = Table.new.concat(rows.map { |row| names.zip(row).to_h }).tap { |table| table.headers = names }
      end
      block ? rows.each(&block) : rows
    end

    def read(path, **options) = parse(Stead.read_file(path), **options)
    def parse_line(text, col_sep: ',') = rows_of(text, col_sep).first

    private

    def rows_of(text, separator, row_end = :auto)
      line_end = row_end == :auto ? '\r?\n' : Regexp.escape(row_end)
      comma = Regexp.escape(separator)
      rows = [[]]
      size = 0
      /\G(?:"((?:[^"]++|"")*+)"|([^"\r\n]+?))??(#{comma}|#{line_end}|\z)/.__each_match(text) do |field|
        size += field[0].size
        next if field[0].empty? && rows.last.empty?

        rows.last << (field[1]&.gsub('""', '"') || field[2])
        rows << [] unless field[3] == separator
      end
      raise MalformedCSVError, "Illegal quoting in line #{rows.size}." if size < text.size

      rows[0..-2].map { |row| row == [nil] ? [] : row }
    end
  end
end
