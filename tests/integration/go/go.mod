module holdfast/tests/integration/go

go 1.22

require (
	github.com/apache/cassandra-gocql-driver/v2 v2.1.2
	github.com/jackc/pgx/v5 v5.7.4
	gopkg.in/inf.v0 v0.9.1
)

require (
	github.com/jackc/pgpassfile v1.0.0 // indirect
	github.com/jackc/pgservicefile v0.0.0-20240606120523-5a60cdf6a761 // indirect
	golang.org/x/crypto v0.31.0 // indirect
	golang.org/x/text v0.21.0 // indirect
)
