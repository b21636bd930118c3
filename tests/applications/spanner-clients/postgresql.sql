CREATE SEQUENCE TicketIds BIT_REVERSED_POSITIVE;
CREATE TABLE Singers (
  Id bigint PRIMARY KEY,
  Name varchar(100) NOT NULL,
  Tags text[],
  Changed spanner.commit_timestamp
);
CREATE TABLE Albums (
  Id bigint,
  AlbumId bigint,
  Title text,
  Sales bigint,
  PRIMARY KEY (Id, AlbumId)
) INTERLEAVE IN PARENT Singers ON DELETE CASCADE;
CREATE INDEX AlbumsByTitle ON Albums (Title DESC) INCLUDE (Sales);
CREATE TABLE Tickets (
  TicketId bigint DEFAULT nextval('ticketids') PRIMARY KEY,
  Singer bigint,
  CONSTRAINT TicketSinger FOREIGN KEY (Singer) REFERENCES Singers (Id)
);
CREATE VIEW Totals SQL SECURITY INVOKER AS
  SELECT s.Name AS Name, SUM(a.Sales)::bigint AS Sales FROM Singers s JOIN Albums a ON a.Id = s.Id GROUP BY s.Name;
CREATE TABLE Counters (Id bigint PRIMARY KEY, Total bigint NOT NULL);
