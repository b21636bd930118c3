# Errors that the other transcripts do not show.

> CreateTopics Topics=[{Name=rare} {Name=rare-keys Configs=[{Name=cleanup.policy Value=compact}]}]
< Topics[]: Name=rare
< Topics[]: Name=rare-keys

# Only compaction removes records from this topic.
> DeleteRecords Topics=[{Name=rare-keys Partitions=[{Offset=0}]}]
< Topics[]: Name=rare-keys
<   Partitions[]: PartitionIndex=0 LowWatermark=-1 ErrorCode=POLICY_VIOLATION

# A fetch skips an epoch of its session.
> Fetch SessionEpoch=0 Topics=[{Topic=rare Partitions=[{FetchOffset=0}]}]
= $session=SessionId
< SessionId=$session
< Responses[]: Topic=rare
<   Partitions[]: PartitionIndex=0 HighWatermark=0 LastStableOffset=0 LogStartOffset=0
> Fetch SessionId=$session SessionEpoch=5
< ErrorCode=INVALID_FETCH_SESSION_EPOCH SessionId=0

# One partition does not exist, so the other is not added either.
> InitProducerId TransactionalId=rare
= $producer=ProducerId
< ProducerId=$producer ProducerEpoch=0
> AddPartitionsToTxn TransactionalId=rare ProducerId=$producer ProducerEpoch=0 Topics=[{Name=rare Partitions=[0 7]}]
< ResultsByTopic[]: Name=rare
<   ResultsByPartition[]: PartitionIndex=0 PartitionErrorCode=OPERATION_NOT_ATTEMPTED
<   ResultsByPartition[]: PartitionIndex=7 PartitionErrorCode=UNKNOWN_TOPIC_OR_PARTITION

# A member gives up its partition, and then commits with its earlier epoch.
> ConsumerGroupHeartbeat GroupId=rare-new MemberId=ann RebalanceTimeoutMs=30000 SubscribedTopicNames=[rare]
= $epoch=MemberEpoch
< MemberId=<text> MemberEpoch=$epoch HeartbeatIntervalMs=5000
< Assignment: TopicPartitions[]: TopicId=<number> Partitions=[0]
> ConsumerGroupHeartbeat GroupId=rare-new MemberId=ann MemberEpoch=$epoch SubscribedTopicNames=[rare-keys] TopicPartitions=[]
< MemberId=<text> MemberEpoch=2 HeartbeatIntervalMs=5000
< Assignment: TopicPartitions[]: TopicId=<number> Partitions=[0]
> OffsetCommit GroupId=rare-new MemberId=ann GenerationIdOrMemberEpoch=$epoch Topics=[{Name=rare Partitions=[{CommittedOffset=1}]}]
< Topics[]: Name=rare
<   Partitions[]: PartitionIndex=0 ErrorCode=STALE_MEMBER_EPOCH

# A classic group cannot change its protocol while it waits for its assignments.
> JoinGroup GroupId=rare-classic GroupInstanceId=one ProtocolType=consumer Protocols=[{Name=range}] RebalanceTimeoutMs=30000
= $member=MemberId
< GenerationId=1 ProtocolType=consumer ProtocolName=range Leader=$member SkipAssignment=false MemberId=$member
< Members[]: MemberId=$member GroupInstanceId=one
> ConsumerGroupHeartbeat GroupId=rare-classic MemberId=bob RebalanceTimeoutMs=30000 SubscribedTopicNames=[rare]
< ErrorCode=COORDINATOR_LOAD_IN_PROGRESS MemberEpoch=0 HeartbeatIntervalMs=0

# The assignments of a group have at most 3 MiB.
> SyncGroup GroupId=rare-classic GroupInstanceId=one MemberId=$member GenerationId=1 ProtocolType=consumer ProtocolName=range
  Assignments=[{MemberId=$member Assignment=$(3145729 x)}]
< ErrorCode=GROUP_MAX_SIZE_REACHED

# A credential is missing, is named twice, or has too few iterations.
> AlterUserScramCredentials Deletions=[{Name=rare Mechanism=1}]
< Results[]: User=rare ErrorCode=RESOURCE_NOT_FOUND
<   ErrorMessage="the user does not have this credential"
> AlterUserScramCredentials Deletions=[{Name=rare Mechanism=1} {Name=rare Mechanism=1}]
< Results[]: User=rare ErrorCode=DUPLICATE_RESOURCE
<   ErrorMessage="a request may change a credential only once"
> AlterUserScramCredentials Upsertions=[{Name=rare Mechanism=1 Iterations=1 Salt=salt SaltedPassword=$(32 x)}]
< Results[]: User=rare ErrorCode=UNACCEPTABLE_CREDENTIAL
<   ErrorMessage="a credential needs a user, 4096..=16384 iterations, a salt of up to 256 bytes, and a hash"

# A broker is asked as if it were a controller.
> DescribeCluster EndpointType=2
< ErrorCode=MISMATCHED_ENDPOINT_TYPE
< ErrorMessage="this cluster has only brokers, and no controllers"
