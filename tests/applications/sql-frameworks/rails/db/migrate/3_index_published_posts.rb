class IndexPublishedPosts < ActiveRecord::Migration[6.1]
  disable_ddl_transaction!

  def change
    add_index :posts, %i[user_id created_at], order: { created_at: :desc }, where: "state = 1", algorithm: :concurrently
  end
end
