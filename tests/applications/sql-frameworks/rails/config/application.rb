require "rails"
require "active_record/railtie"
require "rails/test_unit/railtie"

module Blog
  class Application < Rails::Application
    config.load_defaults 6.1
    config.root = File.expand_path("..", __dir__)
    config.eager_load = false
  end
end
