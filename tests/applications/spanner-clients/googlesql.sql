CREATE SEQUENCE TicketIds OPTIONS (sequence_kind = 'bit_reversed_positive');
CREATE TABLE Singers (
  Id INT64 NOT NULL,
  Name STRING(100) NOT NULL,
  Tags ARRAY<STRING(MAX)>,
  Changed TIMESTAMP OPTIONS (allow_commit_timestamp = true)
) PRIMARY KEY (Id);
CREATE TABLE Albums (
  Id INT64 NOT NULL,
  AlbumId INT64 NOT NULL,
  Title STRING(MAX),
  Sales INT64
) PRIMARY KEY (Id, AlbumId), INTERLEAVE IN PARENT Singers ON DELETE CASCADE;
CREATE INDEX AlbumsByTitle ON Albums (Title DESC) STORING (Sales);
CREATE TABLE Tickets (
  TicketId INT64 NOT NULL DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE TicketIds)),
  Singer INT64,
  CONSTRAINT TicketSinger FOREIGN KEY (Singer) REFERENCES Singers (Id)
) PRIMARY KEY (TicketId);
CREATE VIEW Totals SQL SECURITY INVOKER AS
  SELECT s.Name AS Name, SUM(a.Sales) AS Sales FROM Singers s JOIN Albums a ON a.Id = s.Id GROUP BY s.Name;
CREATE TABLE Counters (Id INT64 NOT NULL, Total INT64 NOT NULL) PRIMARY KEY (Id);
