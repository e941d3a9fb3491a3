import { DAY, SECOND } from '../../../src/base/units.ts';
import { archiveTargets } from '../../../src/mongodb/plan/protection/backup/archive/archive.ts';
import { coverageProblems } from '../../../src/mongodb/plan/protection/backup/archive/coverage.ts';
import { restorableRanges } from '../../../src/mongodb/plan/protection/backup/catalog/ranges.ts';
import { backupStatuses } from '../../../src/mongodb/plan/protection/backup/status.ts';
import { type ArchiveFacts, archiveFields } from '../../../src/protocol/archive.ts';
import { BackupFixture } from './backups.ts';

/** A replica set with a base snapshot on `main`, whose primary archives to the storages of its goal. */
export class Archived extends BackupFixture {
  readonly #reports = new Map<string, ArchiveFacts>();
  failing: readonly string[] = [];

  constructor() {
    super({ pitr: true, continuous: { window: DAY, interval: 10 * SECOND } });
    this.storage = { encrypted: true, passwordRevision: '1' };
    this.otherStorages = { second: {}, third: {} };
    this.wait();
    this.snapshot('main');
  }

  get targets(): readonly string[] {
    const scene = this.scene();
    return archiveTargets(scene, scene.all[0]!).map(({ storage }) => storage);
  }

  get endReasons(): readonly (string | undefined)[] {
    return restorableRanges(this.scene()).map(({ endReason }) => endReason);
  }

  get problem(): string | undefined {
    return coverageProblems(this.scene())[0]?.code;
  }

  /** The archivers that have left the goal make a last upload. */
  wait(duration = 10 * SECOND): void {
    const { targets } = this;
    const start = this.now;
    this.now += duration;
    const stopping = [...this.#reports].flatMap(([name, { state }]) => (state === 'stopped' ? [] : name));
    const reports = [...new Set([...targets, ...stopping])].map((name) => {
      const [range = { start, end: start }] = this.#reports.get(name)?.ranges ?? [];
      const fails = this.failing.includes(name);
      const report: ArchiveFacts = {
        location: `/${name}`,
        state: targets.includes(name) ? (fails ? 'standby' : 'active') : 'stopped',
        ...(fails ? { ranges: [range], error: 'no answer' } : { ranges: [{ ...range, end: this.now }] }),
      };
      this.#reports.set(name, report);
      return report;
    });
    if (reports.length > 0) this.pbm = { 'orders-0': archiveFields(reports) };
    this.backups = [...backupStatuses(this.scene(), this.plan())];
  }

  snapshot(storage: string): void {
    this.add(`at-${this.now}`, 'Succeeded', { type: 'snapshot', schedule: '@base' });
    const replicaSets = this.state.replicaSets.map(({ name }) => name);
    Object.assign(this.backups.at(-1)!.status, { continuous: true, storage, replicaSets });
    this.wait();
  }

  /** Adds the only copy, with a base snapshot. */
  addCopy(storage: string, window = DAY): void {
    const backup = this.desired.backup!;
    const continuous = { ...backup.continuous!, copies: [{ storage, window }] };
    this.desired = { ...this.desired, backup: { ...backup, continuous } };
    this.wait();
    this.snapshot(storage);
  }

  moveTo(storage: string): void {
    this.desired = { ...this.desired, backup: { ...this.desired.backup!, storage } };
  }
}
