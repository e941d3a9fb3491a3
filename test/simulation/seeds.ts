/** Seeds that once violated an invariant. Every test run repeats them. */
import type { RunKind } from './scenario.ts';

export interface RegressionSeed {
  readonly seed: number;
  /** The default is `replicaSets`. */
  readonly kind?: RunKind;
  /** What went wrong. */
  readonly found: string;
}

export const REGRESSION_SEEDS: readonly RegressionSeed[] = [
  { seed: 7, found: 'the L4 check required Ready while a member lagged for another reason' },
  { seed: 11, found: 'a queued operation claimed that it would start at the next reconcile' },
  { seed: 14, found: 'the replacement of the only member waited for an impossible lock' },
  { seed: 35, found: 'a starting process counted as a second unavailable member' },
  { seed: 3320, found: 'a restart of the only member blocked the scale-up that it needed' },
  { seed: 3618, found: 'a restart waited for a vote that a user had removed' },
  { seed: 5077, found: 'a set could not shrink to its last member' },
  { seed: 5199, found: 'certificates expired after the run had settled' },
  { seed: 5632, found: 'a member kept the lock of a crashed control plane' },
  { seed: 5699, found: 'a delayed restart reached a member that had become primary' },
  { seed: 20_051, found: 'a certificate rotation waited forever after a lost reply' },
  {
    seed: 20_751,
    found: 'a deletion in progress reported an obsolete block',
  },
  { seed: 401_512, found: 'a member that had just got its vote was restarted as a non-voter' },
  {
    seed: 501_010,
    found: 'hiding the primary waited for secondaries whose votes waited for it',
  },
  { seed: 504_272, found: 'members were removed before they had resumed from a suspension' },
  {
    seed: 509_229,
    found: 'a leaving member that never joined was restarted and waited for',
  },
  { seed: 510_288, found: 'a member that was leaving during a suspension was missing afterwards' },
  { seed: 512_041, found: 'a reverted config stayed on a member after a lost reply' },
  {
    seed: 513_660,
    found: 'a cancelled replacement was removed after the member that it replaced',
  },
  { seed: 514_601, found: 'a backward clock jump delayed a vote' },
  { seed: 800_607, found: 'a suspension that had just been reverted got its lock' },
  { seed: 802_077, found: 'the advice for a reverted version was to revert it' },
  {
    seed: 805_752,
    found: 'a member that was being removed was restarted for new passwords',
  },
  {
    seed: 813_685,
    found: 'an operation, a restart and a scale-up deadlocked',
  },
  { seed: 832_045, found: 'a new certificate with the same config version was not loaded' },
  { seed: 836_132, found: 'a resume waited for a leaving member that had never run' },
  { seed: 839_230, found: 'a certificate rotation made a replacement forget its origin' },
  { seed: 840_408, found: 'a rollout waited for a member that had left the set' },
  { seed: 840_508, found: 'a member was removed on an observation from before the previous removal' },
  {
    seed: 841_684,
    found: 'a member with a stale report of starting was stopped beside a crashed one',
  },
  { seed: 842_369, found: 'a certificate rotation never ended after TLS was disabled' },
  { seed: 870_068, found: 'a partial certificate rotation blocked a password rotation' },
  { seed: 887_511, found: 'a restart waited for members that could join only after it' },
  { seed: 887_701, found: 'a volume was deleted on an observation from before its member joined' },
  { seed: 900_668, found: 'a set was initiated through two members at once' },
  { seed: 885_480, found: 'a runtime was orphaned after the reply to its creation was lost' },
  { seed: 887_756, found: 'a database was Suspended while a leftover replacement ran' },
  { seed: 888_838, found: 'a primary that was stepping down was restarted as unhealthy' },
  {
    seed: 3,
    kind: 'sharded',
    found: 'a balancer that a user had started migrated chunks during a restart',
  },
  { seed: 7, kind: 'sharded', found: 'a shard was registered before its members had the required binary' },
  { seed: 30, kind: 'sharded', found: 'a stale report confirmed a stop of the balancer' },
  {
    seed: 109,
    kind: 'sharded',
    found: 'shards were upgraded before a config server that was being replaced',
  },
  {
    seed: 3080,
    kind: 'sharded',
    found: 'the previous state of the balancer came from a stale report',
  },
  {
    seed: 20_162,
    kind: 'sharded',
    found: 'a change overlooked that a user had just stopped the balancer',
  },
  {
    seed: 20_911,
    kind: 'sharded',
    found: 'a password rotation and a scale-up deadlocked',
  },
  {
    seed: 21_179,
    kind: 'sharded',
    found: 'a set that was scaled down during its suspension lost its majority',
  },
  {
    seed: 21_677,
    kind: 'sharded',
    found: 'a restarting shard member was upgraded before the config servers',
  },
  { seed: 1312, kind: 'sharded', found: 'a failed stop of the balancer counted as successful' },
  {
    seed: 1253,
    kind: 'replicaSets',
    found: 'a certificate was sent again with another config after a lost reply',
  },
  {
    seed: 21_578,
    kind: 'sharded',
    found: 'a router waited forever for a port that was taken during a suspension',
  },
  { seed: 300_564, found: 'a second member was restarted while the first restart had an unknown outcome' },
  { seed: 300_719, found: 'a lagging member was restarted although the majority needed it' },
  {
    seed: 401_536,
    found: 'a restart of the unhealthy only member blocked a scale-up',
  },
  {
    seed: 700_405,
    kind: 'maintained',
    found: 'a restarting member was overlooked after a scale-down, and a second one was stopped',
  },
  {
    seed: 701_353,
    kind: 'maintained',
    found: 'a step-down waited for secondaries whose votes waited for it',
  },
  {
    seed: 600_768,
    kind: 'sharded',
    found: 'a user switched the balancer between the command of an operation and its result',
  },
  {
    seed: 600_948,
    kind: 'sharded',
    found: 'a cluster with a block counted as settled while steps still ran',
  },
  {
    seed: 601_003,
    kind: 'sharded',
    found: 'config servers were restarted while a shard member was down and waited for its fix',
  },
  {
    seed: 711_048,
    kind: 'replicaSets',
    found: 'after a reverted upgrade, the exiting process was mistaken for its successor',
  },
  {
    seed: 703_905,
    kind: 'maintained',
    found: 'a member recovered and failed again between two checks',
  },
  {
    seed: 650_102,
    kind: 'sharded',
    found: 'members were restarted while a balancer operation waited for a router',
  },
  {
    seed: 705_141,
    kind: 'maintained',
    found: 'a task locked a new voter that was still reported without a vote',
  },
  {
    seed: 965_426,
    kind: 'replicaSets',
    found: 'hiding the primary deadlocked with a member that had lost its config',
  },
  {
    seed: 969_767,
    kind: 'replicaSets',
    found: 'a member that was elected while the control plane stalled was restarted',
  },
  {
    seed: 971_484,
    kind: 'replicaSets',
    found: 'a stale report caused the restart of a new primary',
  },
  {
    seed: 640_291,
    kind: 'sharded',
    found: 'a shard was removed from the spec while its members were being placed',
  },
  {
    seed: 603_700,
    kind: 'sharded',
    found: 'a router that failed to start was upgraded before the config servers',
  },
  {
    seed: 605_078,
    kind: 'sharded',
    found: 'a router that was down was downgraded before the config servers',
  },
  {
    seed: 606_003,
    kind: 'sharded',
    found: 'a lock counted a vote that a user had just removed',
  },
  {
    seed: 609_213,
    kind: 'sharded',
    found: 'the only serving router was restarted after the reply to its first config was lost',
  },
  {
    seed: 609_319,
    kind: 'sharded',
    found: 'the removal of a router waited for another whose runtime was gone',
  },
  {
    seed: 615_031,
    kind: 'sharded',
    found: 'routers got an empty list while the only config server was recreated',
  },
  {
    seed: 620_800,
    kind: 'sharded',
    found: 'new routers took the version of a leaving config server, and could not start',
  },
  {
    seed: 620_065,
    kind: 'sharded',
    found: 'the last router waited for a leaving one that had never run',
  },
  {
    seed: 3083,
    kind: 'replicaSets',
    found: 'a member was recreated beside the volume of a forgotten provisioning step',
  },
  {
    seed: 621_729,
    kind: 'sharded',
    found: 'a shard member that crashed during a restart was downgraded before the config servers',
  },
  {
    seed: 622_785,
    kind: 'sharded',
    found: 'the balancer stayed off after a user started it between two unanswered stops',
  },
  {
    seed: 623_218,
    kind: 'sharded',
    found: 'a repeated start of the balancer got a cached reply from before a stop',
  },
  {
    seed: 633_604,
    kind: 'sharded',
    found: 'adding a router waited for an operation that needed a second router',
  },
  {
    seed: 635_384,
    kind: 'sharded',
    found: 'members were restarted after an unanswered start of the balancer',
  },
  {
    seed: 637_325,
    kind: 'sharded',
    found: 'a repeated stop of the balancer got a cached reply after a user had started it',
  },
  {
    seed: 16_758,
    kind: 'replicaSets',
    found: 'a member was upgraded while a reverted suspension still removed its runtime',
  },
  {
    seed: 641_653,
    kind: 'sharded',
    found: 'a duplicated command ran after one of the next lease holder',
  },
  {
    seed: 646_514,
    kind: 'sharded',
    found: 'a restarted agent kept stopping a member after a user had removed another vote',
  },
  {
    seed: 655_388,
    kind: 'sharded',
    found: 'a shard was registered while a replaced member with an older binary still replicated',
  },
  {
    seed: 21_700,
    kind: 'replicaSets',
    found: 'a stopping member got a newer config after a user had removed another vote',
  },
  {
    seed: 660_419,
    kind: 'sharded',
    found: 'a router listed a shard whose registration was then rolled back',
  },
  {
    seed: 677_494,
    kind: 'sharded',
    found: 'a late provisioning step took the port of a returning member',
  },
  {
    seed: 678_282,
    kind: 'sharded',
    found: 'a manual change of the balancer was rolled back',
  },
  {
    seed: 801_213,
    kind: 'sharded',
    found: 'the first router took the version of an unregistered shard, which was below the FCV',
  },
  {
    seed: 808_079,
    kind: 'sharded',
    found: 'a user started the balancer between two unanswered stops',
  },
  {
    seed: 818_178,
    kind: 'sharded',
    found: 'a shard was registered while the upgrade of a member was still in flight',
  },
  {
    seed: 172_851,
    kind: 'maintained',
    found: 'a task got a strong lock while another voter was partitioned',
  },
  {
    seed: 79_171,
    kind: 'maintained',
    found: 'the control plane got a lock while another voter was partitioned',
  },
  {
    seed: 7_250_318,
    found: 'a certificate rotation waited for a new member that could not join until it ended',
  },
  { seed: 12_250_650, found: 'two killed members are locked together for their restarts, which is safe' },
  { seed: 31_000_509, found: 'a restart counted a member that was being replaced as restarted' },
  {
    seed: 100_000_016,
    kind: 'sharded',
    found: 'a switchover named a primary whose host had just failed silently',
  },
  {
    seed: 100_000_032,
    kind: 'maintained',
    found: 'a wait for a lock gave a status message of 431 characters',
  },
  { seed: 100_000_060, found: 'a waiting snapshot repeated one reason for each member' },
  {
    seed: 100_000_009,
    kind: 'maintainedSharded',
    found: 'a rollout waited for a router that could not start without it',
  },
  {
    seed: 132_000_616,
    found: 'heartbeats about a restarted primary made a database without a majority writable',
  },
  { seed: 133_000_114, found: 'the S18 check missed that a member was up for less than a second' },
  { seed: 133_000_824, found: 'the L2 check began before a failed configuration of PBM was retried' },
  { seed: 920_198, kind: 'damaged', found: 'a backup that finished without a report was not advised' },
  { seed: 920_642, kind: 'damaged', found: 'a restore began before a lost host had timed out' },
  { seed: 920_693, kind: 'damaged', found: 'a restore began on a lost host that still appeared connected' },
  {
    seed: 171_227_152,
    kind: 'damaged',
    found: 'a frozen member lost its host after its restart was requested',
  },
  { seed: 15_275_184, found: 'a database stayed Ready while it refused the password of userAdmin' },
  {
    seed: 202_612_625,
    found: 'the A13 check gave no time to detect that an isolated primary had stepped down',
  },
  { seed: 202_612_852, found: 'the A13 check required the restart of a replaced member' },
  { seed: 161_229_017, found: 'a password rotation, a move and a changed option waited for each other' },
  { seed: 7100310, found: 'the alert Blocked repeated its sentence for each member' },
  { seed: 731_200_743, found: 'a lost config was resent for ever to an only member that served again' },
  { seed: 812_300_331, found: 'the checker took a waiting request for a lock' },
  { seed: 731_200_919, found: 'a config without a reply was resent for ever to an only member that ran it' },
  {
    seed: 927_011_017,
    found: 'a new lease holder stepped a primary down with the lock of a finished restart',
  },
  { seed: 2_030_000_092, found: 'the S13 check refused the unused lock of a stalled control plane' },
  { seed: 2_030_000_995, found: 'a change of the sites before initiation gave a replica set eight voters' },
  {
    seed: 2_030_000_997,
    found: 'a simulated agent measured the writes of a primary that it could not reach',
  },
  { seed: 2_030_001_135, found: 'new sites took a vote that a waiting restart needed' },
  { seed: 2_000_001_028, found: 'the last report of a primary in another site resolved NotWritable' },
  {
    seed: 2_000_002_060,
    kind: 'sharded',
    found: 'the A13 check missed a primary that stepped down just after the request',
  },
  {
    seed: 2_000_002_016,
    kind: 'sharded',
    found: 'the L2 check did not wait for a snapshot that cannot start to become overdue',
  },
  { seed: 927_020_259, found: 'an aborted initial sync left a hole in the oplog of a simulated member' },
  { seed: 927_020_598, found: 'the A13 check required the stop of a replaced member on an isolated host' },
  {
    seed: 928_020_221,
    kind: 'sharded',
    found: 'a rollout continued before a router had reported a started balancer',
  },
  { seed: 928_050_116, kind: 'parallel', found: 'the WAVES check missed settings that changed at run time' },
  { seed: 10_050_721, found: 'the A13 check missed the configuration of a member that had lost its runtime' },
  {
    seed: 1_000_002_392,
    found: 'a database that was paused before it resumed raised no alert for three minutes',
  },
  { seed: 1_000_002_495, found: 'writes on hanging disks counted as available while no agent could log in' },
  { seed: 2_180_489, found: 'the L4 check began while a user waited for a lost reply' },
  { seed: 1_000_002_721, found: 'the A13 check required the exit of a killed process whose disk hangs' },
  { seed: 1_000_100_211, found: 'an outage went unreported for a minute after the store had recovered' },
  {
    seed: 1_000_200_166,
    found: 'the S2 check gave no time to detect the hanging disk of a restarted member',
  },
  { seed: 1_000_300_184, found: 'hosts that failed during a resume raised no alert for three minutes' },
];
