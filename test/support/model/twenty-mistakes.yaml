# Every commented line is wrong in its own way; the test wants all of them reported at once, each at its path.
apiVersion: belay.dev/v2 # 1 no such version
kind: MongoDB
metadata:
  name: 9_Orders # 2 not a DNS name
  namespace: Team A # 3 not a DNS label
  label: {} # 4 did you mean labels
spec:
  type: ReplicaSet
  version: 8.1.1-1 # 5 unsupported series
  featureCompatibilityVersion: 8.0 # 6 a number
  members: 5 # 7 four votes, since one member has none
  memberConfig:
    - votes: 2 # 8 votes are 0 or 1
      priority: high # 9 not a number
    - { votes: 0, priority: 1 } # 10 priority without a vote
    - { hidden: true, priority: 2 } # 11 priority of a hidden member
    - { secondaryDelaySecs: 60, priority: 1 } # 12 priority of a delayed member
    - { arbiterOnly: true, votes: 1 } # 13 arbiters
  shardCount: 2 # 14 belongs to another type
  backups: {} # 15 did you mean backup
  port: 70000 # 16 no such port
  persistent: "yes" # 17 not a truth value
  password: canary-4711 # 18 a secret in a document
  resources:
    cpu: two # 19 not a number of processors
    memory: 4GB # 20 not a size
  storage:
    size: 10 # 21 a number
  additionalMongodConfig:
    net.tls.mode: disabled # 22 an owned key, dotted
    storage: { dbPath: /data } # 23 an owned key, nested
  security:
    tls:
      mode: required # 24 not a mode
      additionalCertificateDomains: [10.0.0.1] # 25 an address
    authentication:
      enabled: false # 26 cannot be turned off
      modes: [SCRAM] # 27 not a mode
    roles:
      - role: "" # 28 empty
        db: shop
        privileges:
          - actions: [find]
            resource: { cluster: true, db: a } # 29 two resources at once
  exposure:
    cidrs: [10.0.0.0/33] # 30 not a range
  maintenance:
    windows:
      - { days: [Sat], duration: 2h } # 31 no start
      - { cron: "61 * * * *", duration: 2h } # 32 not a cron line
      - { days: [Sun], start: "25:00", duration: 1 hour, timeZone: Prague } # 33, 34, 35
  backup: # 36 storage is missing
    schedules:
      - { name: nightly, cron: "0 3 * * *", keep: 0 } # 37 keeps nothing
  dataAccess:
    databases: [admin] # 38 a system database
