ENV["RAILS_ENV"] = "test"
require_relative "../config/environment"
require "rails/test_help"

class BlogTest < ActiveSupport::TestCase
  fixtures :all

  test "joins and aggregates" do
    assert_equal({ "ruby" => 1, "sql" => 2 }, Tag.joins(:posts).group(:name).count)
    assert_equal [users(:bob)], User.where.missing(:posts)
    assert_equal 3.25, users(:ann).posts.average(:score)
    assert_equal [2], Post.eager_load(:tags).order(:title).limit(1).map { |post| post.tags.size }
  end

  test "defaults come from the catalog" do
    assert_equal ["untitled", -1, {}, ["reader"]], [*Post.new.values_at(:title, :score, :details), User.new.roles]
  end

  test "arrays, JSON and intervals" do
    assert_equal [users(:bob)], User.where("? = ANY (roles)", "editor")
    assert_equal [posts(:first)], Post.published.where("details @> ?", { words: 300 }.to_json)
    posts(:first).update!(reading_time: 1.day + 90.seconds)
    assert_equal "P1DT1M30S", posts(:first).reload.reading_time.iso8601
  end

  test "constraints" do
    assert_not User.new(email: "ANN@example.org").valid?
    assert_raises(ActiveRecord::RecordNotUnique) { users(:bob).update_attribute(:email, "ANN@example.org") }
    assert_raises(ActiveRecord::InvalidForeignKey) { users(:ann).delete }
  end

  test "upserts and counters" do
    Tag.upsert_all([{ name: "sql" }, { name: "rust" }], unique_by: :name)
    assert_equal %w[ruby rust sql], Tag.order(:name).pluck(:name)
    assert_operator users(:bob).posts.create!.id, :>, Post.where(user: users(:ann)).maximum(:id)
    assert_equal 1, users(:bob).reload.posts_count
    assert_difference("Post.count", -2) { users(:ann).destroy! }
  end

  test "transactions and locks" do
    stale = Post.find(posts(:first).id)
    posts(:first).with_lock { posts(:first).update!(score: 5) }
    assert_raises(ActiveRecord::StaleObjectError) { stale.update!(score: 1) }
    Post.transaction(requires_new: true) do
      Post.update_all(score: 0)
      raise ActiveRecord::Rollback
    end
    assert_equal 7, Post.sum(:score)
  end
end
