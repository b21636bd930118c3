# A clock that jumps ahead by a day deletes no znode. A time to live still ends.
a> connects 30000
a< connected timeout=30000
a> create /long ttl=600000
a< 1: /long (c2 m2 p2 ctime=0 mtime=0 version=0 cversion=0 aversion=0 ephemeral=false length=0 children=0) zxid=2
a> create /short ttl=1000
a< 2: /short (c3 m3 p3 ctime=0 mtime=0 version=0 cversion=0 aversion=0 ephemeral=false length=0 children=0) zxid=3
server> reap
server> jump 86400000
server> wait 1500
server> reap
a> children /
a< 3: [long zookeeper] zxid=4
