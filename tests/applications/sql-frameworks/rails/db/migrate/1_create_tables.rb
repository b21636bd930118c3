class CreateTables < ActiveRecord::Migration[6.1]
  def change
    create_table :users, comment: "People who write" do |t|
      t.string :email, null: false
      t.string :roles, array: true, default: ["reader"]
      t.timestamps
      t.index "lower(email)", unique: true, name: "one_user_per_email"
    end
    create_table :posts do |t|
      t.references :user, null: false, foreign_key: true
      t.string :name, limit: 40, default: "untitled"
      t.integer :score, default: -1
      t.timestamps
    end
    create_table(:tags, id: :uuid) { |t| t.string :name, index: { unique: true } }
    create_table :posts_tags, id: false do |t|
      t.references :post, foreign_key: { on_delete: :cascade }
      t.references :tag, type: :uuid, foreign_key: true
    end
  end
end
