# Logins and permissions. Before its login, a client gets no metadata.

! user admin
! user ann
> Metadata
< connection=closed
> SaslHandshake Mechanism=GSSAPI
< ErrorCode=UNSUPPORTED_SASL_MECHANISM Mechanisms=[PLAIN SCRAM-SHA-256 SCRAM-SHA-512]
! reconnect
> SaslAuthenticate AuthBytes=early
< ErrorCode=ILLEGAL_SASL_STATE SessionLifetimeMs=0
< ErrorMessage="SaslAuthenticate must follow SaslHandshake"
! reconnect
> SaslHandshake Mechanism=PLAIN
< Mechanisms=[PLAIN SCRAM-SHA-256 SCRAM-SHA-512]
> SaslAuthenticate AuthBytes="\0ann\0wrong"
< ErrorCode=SASL_AUTHENTICATION_FAILED SessionLifetimeMs=0
< ErrorMessage="Authentication failed: Invalid username or password"

# The ACL allows (3) ann to read (3) a topic (2).
! reconnect
> SaslHandshake Mechanism=PLAIN
< Mechanisms=[PLAIN SCRAM-SHA-256 SCRAM-SHA-512]
> SaslAuthenticate AuthBytes="\0admin\0the-secret-of-admin"
< SessionLifetimeMs=0
> CreateTopics Topics=[{Name=orders}]
< Topics[]: Name=orders
> CreateAcls Creations=[{ResourceType=2 ResourceName=orders Principal=User:ann Host=* Operation=3 PermissionType=3}]
< Results=[{}]
> DescribeAcls ResourceTypeFilter=2 Operation=1 PermissionType=1
< Resources[]: ResourceType=2 ResourceName=orders PatternType=3
<   Acls[]: Principal=User:ann Host=* Operation=3 PermissionType=3

! reconnect
> SaslHandshake Mechanism=PLAIN
< Mechanisms=[PLAIN SCRAM-SHA-256 SCRAM-SHA-512]
> SaslAuthenticate AuthBytes="\0ann\0the-secret-of-ann"
< SessionLifetimeMs=0
> Fetch Topics=[{Topic=orders Partitions=[{FetchOffset=0}]}]
< SessionId=0
< Responses[]: Topic=orders
<   Partitions[]: PartitionIndex=0 HighWatermark=0 LastStableOffset=0 LogStartOffset=0
> Produce TopicData=[{Name=orders PartitionData=[{Records={values=[x]}}]}]
< Responses[]: Name=orders
<   PartitionResponses[]: Index=0 ErrorCode=TOPIC_AUTHORIZATION_FAILED BaseOffset=-1
<     ErrorMessage="User ann has no MODIFY permission on <kafka topic/orders> or any of its parents"
> OffsetFetch GroupId=readers Topics=[{Name=orders PartitionIndexes=[0]}]
< ErrorCode=GROUP_AUTHORIZATION_FAILED
< Topics[]: Name=orders
<   Partitions[]: PartitionIndex=0 CommittedOffset=-1 ErrorCode=GROUP_AUTHORIZATION_FAILED
> InitProducerId TransactionalId=t
< ErrorCode=TRANSACTIONAL_ID_AUTHORIZATION_FAILED ProducerEpoch=-1
> DescribeAcls ResourceTypeFilter=2 Operation=1 PermissionType=1
< ErrorCode=CLUSTER_AUTHORIZATION_FAILED
< ErrorMessage="User ann has no DESCRIBE permission on <cluster> or any of its parents"
