module Inspec::Resources
  # A table that is a property of a resource. The block returns its rows when they are first needed.
  class InnerTable
    def initialize(title, &rows)
      @title = title
      @source = rows
    end

    def rows() = @rows ||= @source.call
    def to_s() = @title
    alias inspect to_s
  end
end
