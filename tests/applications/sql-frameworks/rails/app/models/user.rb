class User < ActiveRecord::Base
  has_many :posts, dependent: :destroy
  validates :email, uniqueness: { case_sensitive: false }
end
