class Post < ActiveRecord::Base
  belongs_to :user, counter_cache: true
  has_and_belongs_to_many :tags
  enum state: { draft: 0, published: 1 }
end
