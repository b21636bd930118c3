class AddDetails < ActiveRecord::Migration[6.1]
  def change
    rename_column :posts, :name, :title
    change_table :posts, bulk: true do |t|
      t.integer :state, default: 0, null: false
      t.jsonb :details, default: {}
      t.interval :reading_time
      t.integer :lock_version, default: 0
    end
    add_column :users, :posts_count, :integer, default: 0, comment: "Rails counts them"
    change_column_null :posts, :title, false, "untitled"
    add_check_constraint :posts, "score >= -1", name: "lowest_score"
    reversible do |direction|
      direction.up { change_column :posts, :score, :decimal, precision: 5, scale: 1, default: -1 }
      direction.down { change_column :posts, :score, :integer, default: -1 }
    end
  end
end
