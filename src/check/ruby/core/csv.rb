# Reads comma-separated values (RFC 4180). With `headers`, each row is a Hash.
class CSV
  class MalformedCSVError < RuntimeError; end

  HEADER_CONVERTERS = { downcase: ->(name) { name.downcase },
                        symbol: ->(name) { name.downcase.gsub(/[^\s\w]/, '').split.join('_').to_sym } }.freeze

  class << self
    def parse(text, col_sep: ',', headers: false, header_converters: nil, skip_blanks: false, &block)
      rows = rows_of(text, col_sep).reject { |row| skip_blanks && row.empty? }
      if headers
        names = headers == true ? rows.shift.to_a : headers
        Array(header_converters).each { |convert| names = names.map { |name| name && (HEADER_CONVERTERS[convert] || convert).call(name) } }
        rows = rows.map { |row| names.zip(row).to_h }
      end
      block ? rows.each(&block) : rows
    end

    def parse_line(text, col_sep: ',') = rows_of(text, col_sep).first

    private

    def rows_of(text, separator)
      comma = Regexp.escape(separator)
      rows = [[]]
      size = 0
      /\G(?:"((?:[^"]++|"")*+)"|([^"\r\n]+?))??(#{comma}|\r?\n|\z)/.__each_match(text) do |field|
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
