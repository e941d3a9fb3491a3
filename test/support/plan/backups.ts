/** A healthy replica set or sharded cluster with PBM set up, for tests of the backup planner. */
import { DAY, MINUTE } from '../../../src/base/units.ts';
import type { Plan, Step } from '../../../src/mongodb/plan/core/decisions.ts';
import { views } from '../../../src/mongodb/plan/core/interpret.ts';
import type { PlannerInput } from '../../../src/mongodb/plan/core/planner.ts';
import { initialState } from '../../../src/mongodb/plan/core/state.ts';
import type { Desired, Observed, State } from '../../../src/mongodb/plan/core/types.ts';
import { plan } from '../../../src/mongodb/plan/plan.ts';
import { type DetailedPreview, detailedPreview } from '../../../src/mongodb/plan/preview/preview.ts';
import { timeText } from '../../../src/mongodb/plan/protection/backup/catalog/restorePoints.ts';
import { expiredBackups } from '../../../src/mongodb/plan/protection/backup/catalog/retention.ts';
import { goalSteps } from '../../../src/mongodb/plan/protection/backup/goals.ts';
import { configTask } from '../../../src/mongodb/plan/protection/backup/pbm/config.ts';
import { withBackup } from '../../../src/mongodb/plan/protection/backup/state.ts';
import type {
  BackupRequest,
  DesiredBackup,
  ObservedStorage,
} from '../../../src/mongodb/plan/protection/backup/types.ts';
import { applyOutcome, startStep } from '../../../src/mongodb/plan/steps.ts';
import { advance } from '../../../src/mongodb/plan/updateState.ts';
import type { BackupFacts, BackupJobReport } from '../../../src/protocol/backups.ts';
import type { VolumeFacts } from '../../../src/protocol/facts.ts';
import { FEATURES } from '../../../src/protocol/features.ts';
import type { PbmInventory } from '../../../src/protocol/pbm/contract.ts';
import { PBM_SCHEDULES } from '../pbmSchedules.ts';
import { desired, host, observed, running, seen } from './fixtures.ts';

const clusters = new WeakMap<Desired, DetailedPreview>();

/** A sharded cluster as its creation is predicted to leave it. */
function created(want: Desired): DetailedPreview {
  const { backup: _, ...plain } = want;
  const hosts = [host('db1', { executables: { mongod: [want.version], mongos: [want.version] } })];
  const cluster = clusters.get(want) ?? detailedPreview(observed({ hosts }), plain, initialState(want), 0);
  clusters.set(want, cluster);
  return cluster;
}

export class BackupFixture {
  now = 100 * DAY;
  desired: Desired;
  state: State;
  backups: BackupRequest[] = [];
  requests: BackupJobReport[] = [];
  storage: Partial<ObservedStorage> = {};
  /** By name, what differs from `main`. Each is at the path of its name. */
  otherStorages: Record<string, Partial<ObservedStorage>> = {};
  observed: Partial<Observed> = {};
  /** By member name, what differs in its report of PBM. */
  pbm: Record<string, Partial<BackupFacts>> = {};
  /** What every member reports about its volume. */
  volume: VolumeFacts | null = null;
  waitingTask: string | null = null;
  replacedAt = 0;
  features = FEATURES;
  /** False: no member has had a goal for PBM. */
  runsPbm = true;
  inventory: PbmInventory = {
    storage: '/main',
    profiles: [],
    nodes: [],
    operations: [],
    backups: [],
    pitr: { enabled: false, running: false, ranges: [] },
  };

  constructor(policy: Partial<DesiredBackup> = {}, spec: (change: Partial<Desired>) => Desired = desired) {
    this.desired = spec({
      backup: {
        storage: 'main',
        schedules: policy.pitr ? [] : PBM_SCHEDULES.map((schedule) => ({ ...schedule, keep: 7 })),
        compression: 's2',
        pitr: false,
        oplogSpan: MINUTE,
        ...policy,
      },
    });
    if (policy.schedules?.some(({ type }) => type === 'snapshot')) this.storage = { encrypted: true };
    this.state = this.desired.sharded ? created(this.desired).state : running(this.desired);
    this.perform(goalSteps(this.scene()));
    this.configure();
  }

  /** Takes the wanted PBM config as applied. */
  configure(): void {
    const task = configTask(this.scene());
    if (task?.kind !== 'configure') return;
    this.state = withBackup(this.state, { applied: { config: task.config, at: this.now } });
    this.inventory = {
      ...this.inventory,
      pitr: { ...this.inventory.pitr, enabled: task.config.pitr.enabled },
    };
  }

  /** Observes, and updates the state. */
  scene(): PlannerInput {
    const { desired, now, requests, inventory, waitingTask } = this;
    const base = desired.sharded
      ? created(desired).observed
      : seen(this.state, desired, ['PRIMARY', 'SECONDARY', 'SECONDARY']);
    const members = base.members.map((member) => {
      const goalVersion = this.state.backup?.goals[member.name]?.version ?? 0;
      const agent = desired.deleting === null ? ('running' as const) : ('stopped' as const);
      const pbm = {
        goalVersion,
        acknowledged: goalVersion,
        agent,
        message: '',
        version: null,
        requests,
        inventory,
        ...this.pbm[member.name],
      };
      return {
        ...member,
        facts: member.facts && {
          ...member.facts,
          features: this.features,
          ...(this.volume && { volume: this.volume }),
          ...(this.runsPbm && !member.name.includes('-mongos-') && { backup: pbm }),
        },
      };
    });
    const main = {
      location: '/main',
      revision: '1',
      checkedAt: now,
      problem: null,
      missing: [],
      ...this.storage,
    };
    const others = Object.entries(this.otherStorages).map(
      ([name, fields]) => [name, { ...main, location: `/${name}`, problem: null, ...fields }] as const,
    );
    const backup = {
      backups: [...this.backups],
      storages: new Map([['main', main], ...others]),
      replacedAt: this.replacedAt,
      caPem: '',
      storageMarkers: [{ path: '/main', file: '/.belay-storage-1', main: true }],
      simulatedHosts: [],
      waitingTask,
    };
    const observed = { ...base, services: null, members, backup, ...this.observed };
    this.state = advance(this.state, desired, observed, now);
    return { observed, desired, state: this.state, now, all: views(this.state, observed) };
  }

  plan(): Plan {
    const scene = this.scene();
    return plan(scene.observed, scene.desired, scene.state, scene.now);
  }

  steps(): readonly Step[] {
    return this.plan().act?.steps ?? [];
  }

  perform(steps = this.steps()): readonly Step[] {
    for (const step of steps) {
      this.state = applyOutcome(
        startStep(this.state, step, 'id', this.now),
        step,
        'id',
        { kind: 'done', result: {} },
        this.now,
      );
      if (step.kind === 'createBackup') this.add(step.name, 'Waiting', { schedule: step.schedule });
    }
    return steps;
  }

  /** Adds or replaces a Backup, a second later. */
  add(
    name: string,
    state: 'Waiting' | 'Succeeded' | 'Failed',
    spec: Partial<BackupRequest['spec']> = {},
    change: Partial<BackupRequest> = {},
  ): void {
    this.now += 1000;
    const time = timeText(this.now);
    const result =
      state === 'Waiting'
        ? {}
        : {
            storage: 'main',
            prefix: this.state.backupPrefix,
            pbmName: time,
            startedAt: time,
            restoreTo: time,
            finishedAt: time,
          };
    this.backups = [
      ...this.backups.filter((backup) => backup.name !== name),
      {
        uid: name,
        name,
        createdAt: this.now,
        spec: { mongodbResourceRef: { name: 'orders' }, type: 'logical', ...spec },
        status: { state, ...result },
        cancelRequested: false,
        deleting: false,
        neededBy: null,
        ...change,
      },
    ];
  }

  expired(): readonly string[] {
    return expiredBackups(this.scene())
      .map(({ name }) => name)
      .sort();
  }
}

/** How a Backup with this spec starts, and whether it is pruned a month after failing. */
export function backupEffect(spec: unknown): unknown {
  const fixture = new BackupFixture();
  fixture.add('backup', 'Waiting', spec as BackupRequest['spec']);
  const steps = fixture.steps();
  fixture.add('backup', 'Failed', spec as BackupRequest['spec']);
  fixture.now += 30 * DAY;
  return [steps, fixture.expired()];
}
