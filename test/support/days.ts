/** Lets a day pass in seconds. The control plane, the agents and MongoDB 7.0 share one clock, which libfaketime moves forward. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { type Millis, SECOND } from '../../src/base/units.ts';
import { DAILY_SCHEDULE } from '../../src/mongodb/plan/protection/backup/desired.ts';
import { Controls } from '../life/site/controls.ts';
import { startWithoutPbm } from './archive.ts';
import { Backups } from './backups.ts';
import type { Database } from './database.ts';
import { MONGODB_7, MONGODB_DIR } from './mongodb.ts';
import type { Stack } from './stack.ts';

/** After a jump, the archive needs this long to reach the new time. */
const BEFORE_NIGHT: Millis = 12 * SECOND;

export class Days {
  readonly #directory = mkdtempSync(`${tmpdir()}/belay-clock-`);
  readonly #controls = new Controls(this.#directory, ['agent'], []);
  #offset: Millis = 0;
  stack!: Stack;

  /** The stack has the agent `local`, and the BackupStorage `disk`. */
  static async start(): Promise<Days> {
    const days = new Days();
    const environment = days.#controls.environment('agent');
    const [real, bin] = [`${MONGODB_DIR}/${MONGODB_7}/bin`, `${days.#controls.builds}/${MONGODB_7}/bin`];
    const variables = Object.entries(environment).map(([name, value]) => `${name}="${value}"`);
    mkdirSync(bin, { recursive: true });
    for (const program of ['mongod', 'mongos'])
      writeFileSync(
        `${bin}/${program}`,
        `#!/bin/sh\nexport ${variables.join(' ')}\nexec "${real}/${program}" "$@"\n`,
        { mode: 0o755 },
      );
    days.stack = await startWithoutPbm([], environment);
    await days.stack.startAgent('local', { binDir: days.#controls.builds });
    return days;
  }

  /** The time on the shared clock. The calling process keeps the real one. */
  get now(): Millis {
    return Date.now() + this.#offset;
  }

  /** Moves the clock to just before the next run of the automatic schedule, and returns the time of that run. */
  async skipToNight(db: Database): Promise<Millis> {
    const { schedules } = await new Backups(db).untilSummary(({ schedules }) => schedules.length > 0);
    const night = Date.parse(schedules.find(({ name }) => name === DAILY_SCHEDULE)?.next ?? '');
    this.#offset += Math.max(0, Math.floor((night - BEFORE_NIGHT - this.now) / SECOND) * SECOND);
    this.#controls.setClock('agent', this.#offset);
    return night;
  }

  /** Skips to the next night, and waits for its snapshot or for the proof in its place. */
  async passNight(db: Database): Promise<'snapshot' | 'proof'> {
    const night = await this.skipToNight(db);
    // An idle database's last write can be some seconds older than its snapshot.
    const isNew = (time = ''): boolean => Date.parse(time) >= night - BEFORE_NIGHT;
    const { lastSuccessful } = await new Backups(db).untilSummary(
      ({ lastSuccessful: last, proof }) =>
        isNew(last?.provenUntil ?? last?.restoreTo) &&
        proof?.backup === last?.name &&
        proof?.state === 'Proven',
    );
    return isNew(lastSuccessful?.restoreTo) ? 'snapshot' : 'proof';
  }

  async stop(): Promise<void> {
    await this.stack?.stop();
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
