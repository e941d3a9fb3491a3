/** A model of the job that seeds a member, and of the commands that prove its replication. Some downloads fail or are damaged. */
import { sameOpTime } from '../../../simulator/src/member/optime.ts';
import { refusedHere } from '../../../src/agent/features/commands/localRefusals.ts';
import type { Clock } from '../../../src/base/clock.ts';
import { SECOND } from '../../../src/base/units.ts';
import type { MemberFacts } from '../../../src/protocol/facts.ts';
import type { CommandOutcome, MemberCommand } from '../../../src/protocol/goalConfig.ts';
import type { RecoveryJob, RecoveryReport } from '../../../src/protocol/recovery.ts';
import { done, noServer } from '../commands.ts';
import { DataDirectory } from '../data.ts';
import { dataFacts } from '../dataDirectories.ts';
import { mongodOf } from '../groundTruth.ts';
import type { Machine } from '../machine.ts';

type SeedJob = Extract<RecoveryJob, { kind: 'seed' }>;

interface Options {
  readonly machine: Machine;
  readonly serviceId: string;
  readonly clock: Clock;
  readonly changed: () => void;
}

/** The simulated snapshots are never damaged. */
const PROVEN = {
  kind: 'proof',
  state: 'succeeded',
  stage: 'finish',
  message: '',
  doneBytes: 0,
  totalBytes: 0,
  proof: { state: 'Proven', message: 'read it', downloadedBytes: 1 },
} as const;

export class SeedJobs {
  readonly #options: Options;
  /** They are lost with the agent. */
  readonly #reports = new Map<string, RecoveryReport>();

  constructor(options: Options) {
    this.#options = options;
  }

  get facts(): Pick<MemberFacts, 'recoveries'> {
    const { machine, serviceId } = this.#options;
    const recoveries = [...this.#reports.values()].filter(
      ({ directory }) => directory !== dataFacts(machine, serviceId).directory,
    );
    return recoveries.length === 0 ? {} : { recoveries };
  }

  /** Null for other commands. */
  run(command: MemberCommand): CommandOutcome | null {
    const { machine, serviceId, changed } = this.#options;
    const mongod = mongodOf(machine.runs.get(serviceId));
    switch (command.kind) {
      case 'startRecovery':
        if (command.job.kind === 'proof') {
          this.#reports.set(command.requestId, { requestId: command.requestId, ...PROVEN });
          changed();
        } else if (this.#reports.get(command.requestId)?.state !== 'running')
          this.#start(command.requestId, command.job as SeedJob);
        return done();
      case 'cancelRecovery':
        this.#reports.delete(command.requestId);
        changed();
        return done();
      case 'markOplog': {
        const primary = mongod?.peer(command.primary);
        if (!primary?.writable || primary.fsyncLocked) return noServer();
        primary.write({ kind: 'noop' }, null, () => {});
        return { kind: 'done', result: { mark: String(primary.data.last.wall) } };
      }
      case 'awaitMark':
        return mongod?.responds && mongod.data.last.wall >= Number(command.mark)
          ? done()
          : refusedHere('NotCaughtUp', 'the member has not applied the mark', 'transient');
      default:
        return null;
    }
  }

  #start(requestId: string, job: SeedJob): void {
    const { machine, clock, changed } = this.#options;
    const { kind, directory } = job;
    const progress = {
      stage: 'files',
      message: 'reading the snapshot',
      doneBytes: 0,
      totalBytes: 0,
    } as const;
    const report: RecoveryReport = { requestId, kind, directory, state: 'running', ...progress };
    this.#reports.set(requestId, report);
    changed();
    clock.at(clock.now() + machine.rng.below(8 * SECOND), () => {
      if (this.#reports.get(requestId) !== report) return;
      this.#reports.set(requestId, { ...report, ...this.#finish(job) });
      changed();
    });
  }

  #finish({ source, directory, peers, self }: SeedJob): Partial<RecoveryReport> {
    const { machine, serviceId } = this.#options;
    const { env, disk, rng, storage } = machine;
    const primary = peers.map((peer) => env.listening.get(peer)).find((peer) => peer?.writable)?.data;
    if (primary === undefined)
      return { state: 'failed', fault: 'transient', message: 'no member is primary' };
    const files = storage?.files.get(source.snapshot);
    const volume = disk.volumes.get(disk.services.get(serviceId)?.volumeId ?? '');
    const continues = primary.log.some(({ op }) => sameOpTime(op, files?.log.at(-1)?.op ?? null));
    const isMember = primary.config?.members.some(({ host }) => host === self);
    if (!files || !volume || !continues || isMember || machine.diskFull || rng.chance(0.1))
      return { state: 'failed', fault: 'source', message: 'the snapshot is not usable' };
    const { firstFcv, vote, log } = files;
    const data = Object.assign(new DataDirectory(), { firstFcv, vote, config: primary.config, seeded: true });
    data.replace(log);
    data.corrupt = rng.chance(0.2);
    disk.volumes.set(volume.id, { ...volume, setAside: new Map(volume.setAside).set(directory, data) });
    return { state: 'succeeded' };
  }
}
