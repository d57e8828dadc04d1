# A set that keeps the order in which its items were added.
class Set
  include Enumerable

  def self.[](*items)
    new(items)
  end

  def initialize(items = nil)
    @items = {}
    items&.each { |item| add(block_given? ? yield(item) : item) }
  end

  def initialize_copy(_other)
    @items = @items.dup
  end

  def add(item)
    @items[item] = true
    self
  end
  alias << add

  def add?(item)
    add(item) unless include?(item)
  end

  def merge(items)
    items.each { |item| add(item) }
    self
  end

  def delete(item)
    @items.delete(item)
    self
  end

  def include?(item)
    @items.key?(item)
  end
  alias member? include?
  alias === include?

  def each(&block)
    return to_a.each unless block

    to_a.each(&block)
    self
  end

  def to_a
    @items.keys
  end

  def size
    @items.size
  end
  alias length size

  def empty?
    @items.empty?
  end

  def |(other)
    dup.merge(other)
  end
  alias + |
  alias union |

  def &(other)
    Set.new(to_a & other.to_a)
  end
  alias intersection &

  def -(other)
    Set.new(to_a - other.to_a)
  end
  alias difference -

  def ^(other)
    (self | other) - (self & other)
  end

  def subset?(other)
    (self - other).empty?
  end
  alias <= subset?

  def superset?(other)
    other.all? { |item| include?(item) }
  end
  alias >= superset?

  def <(other) = size < other.size && subset?(other)
  def >(other) = size > other.size && superset?(other)
  alias proper_subset? <
  alias proper_superset? >
  def subtract(items) = tap { items.to_a.each { |item| delete(item) } }
  def delete_if(&block) = subtract(select(&block))
  def keep_if(&block) = subtract(reject(&block))

  def intersect?(other)
    other.any? { |item| include?(item) }
  end

  def disjoint?(other)
    !intersect?(other)
  end

  def ==(other)
    other.is_a?(Set) && size == other.size && subset?(other)
  end
  alias eql? ==

  def hash
    inject(0) { |all, item| all ^ item.hash }
  end

  def join(separator = nil)
    to_a.join(separator)
  end

  def inspect
    "#<Set: {#{map(&:inspect).join(', ')}}>"
  end
  alias to_s inspect
end
