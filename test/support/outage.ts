/** What Belay must report when a replica set loses its majority, on any platform and during any activity. */

import { appendFileSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MongoClient, MongoClientOptions } from 'mongodb';
import type { ExpectStatic } from 'vitest';
import { MINUTE, SECOND } from '../../src/base/units.ts';
import { objectPath } from '../../src/cli/core/connection/client.ts';
import { timeLimit } from '../../src/driver/command.ts';
import type { MongoDBStatus } from '../../src/model/index.ts';
import type { Alert } from '../../src/protocol/notifications.ts';
import { GROUP_WAIT, RESOLVE_AFTER } from '../../src/server/features/notifications/limits.ts';
import type { Receiver } from './receiver.ts';

/** Time limit of a test with one outage. */
export const OUTAGE_TIME_LIMIT: number = 20 * MINUTE;
const WAIT_LIMIT = 5 * MINUTE;
const REQUEST_LIMIT = 4 * SECOND;
const MAX_MESSAGE_LENGTH = 300;

export interface ControlPlane {
  readonly namespace: string;
  /** A destination of its notifications. */
  readonly receiver: Receiver;
  /** The body of the response to an authenticated GET request. */
  get(path: string): Promise<string>;
  /** What another interface shows about a database, for the transcript. */
  describe?(database: string): Promise<string>;
}

export interface Outage {
  readonly database: string;
  /** Connects as an application. */
  connect(options: MongoClientOptions): Promise<MongoClient>;
  /** Begins the activity. */
  begin(): Promise<unknown>;
  /** Must hold before the majority is lost, and still hold at the end of the outage. */
  isInProgress(status: MongoDBStatus): boolean | Promise<boolean>;
  /** Takes the majority down, and returns the names of those members. */
  loseMajority(status: MongoDBStatus): Promise<readonly string[]>;
  /** Their hosts go silent. If those have the majority, Belay cannot tell that from a broken link, and may say Unknown. */
  readonly isSilent?: boolean;
  /** Further expectations, after the critical notification has arrived. */
  whileDown?(status: MongoDBStatus): Promise<unknown>;
  recover(): Promise<unknown>;
  /** Waits for the end of the activity, and checks its result. */
  finish(): Promise<unknown>;
}

/** One database as its users see it. With BELAY_TRANSCRIPTS=DIR, everything that it reports is written to a file. */
class Observer {
  readonly #plane: ControlPlane;
  readonly #outage: Outage;
  readonly #path: string;
  readonly #noted = new Map<string, string>();
  #last: MongoDBStatus | undefined;
  #client: MongoClient | undefined;

  constructor(plane: ControlPlane, outage: Outage) {
    this.#plane = plane;
    this.#outage = outage;
    this.#path = objectPath('mongodb', plane.namespace, outage.database);
  }

  note(topic: string, value: unknown = ''): void {
    const directory = process.env['BELAY_TRANSCRIPTS'];
    const text = typeof value === 'string' ? value : JSON.stringify(value);
    if (directory === undefined || this.#noted.get(topic) === text) return;
    this.#noted.set(topic, text);
    mkdirSync(directory, { recursive: true });
    const file = path.join(directory, `${this.#plane.namespace}-${this.#outage.database}.log`);
    appendFileSync(file, `${new Date().toISOString().slice(11, 19)} ${topic} ${text}\n`);
  }

  async status(): Promise<MongoDBStatus> {
    const status: MongoDBStatus = JSON.parse(await this.#plane.get(`${this.#path}/status`));
    const { phase, message, health = null, blocks = [], remedies = [] } = status;
    this.note('status', `${phase}: ${message}`);
    for (const [topic, value] of Object.entries({ health, blocks, remedies })) this.note(topic, value);
    for (const [i, alert] of this.#alerts().entries()) this.note(`alert ${i}`, alert);
    this.#last = status;
    return status;
  }

  async noteDescription(): Promise<void> {
    if (process.env['BELAY_TRANSCRIPTS'] === undefined) return;
    this.note('description', await this.#plane.describe?.(this.#outage.database));
  }

  async noteEvents(): Promise<void> {
    if (process.env['BELAY_TRANSCRIPTS'] === undefined) return;
    const { items } = JSON.parse(await this.#plane.get(`${this.#path}/events?limit=1000`));
    for (const { metadata, spec } of items)
      this.note('event', `${metadata.creationTimestamp} ${spec.type} ${spec.reason}: ${spec.message}`);
  }

  #alerts(): readonly Alert[] {
    return this.#plane.receiver.requests
      .flatMap(({ body }) => body.alerts)
      .filter(({ name }) => name === this.#outage.database);
  }

  criticalAlerts(): readonly Alert[] {
    return this.#alerts().filter(({ type, severity }) => severity === 'critical' || type === 'NotWritable');
  }

  async writableMetric(): Promise<string | undefined> {
    const series = new RegExp(
      `^belay_database_writable\\{.*database="${this.#outage.database}".*\\} (.+)$`,
      'm',
    );
    return series.exec(await this.#plane.get('/api/v1/metrics'))?.[1];
  }

  /** Whether an application's request succeeds. */
  async serves(request: 'write' | 'read'): Promise<boolean> {
    const send = async (): Promise<unknown> => {
      this.#client ??= await this.#outage.connect({ serverSelectionTimeoutMS: REQUEST_LIMIT });
      const probes = this.#client.db('live').collection('probes');
      return request === 'write'
        ? probes.insertOne({}, { writeConcern: { w: 'majority' }, ...timeLimit(REQUEST_LIMIT) })
        : probes.findOne({}, { readPreference: 'secondaryPreferred', ...timeLimit(REQUEST_LIMIT) });
    };
    const failure = await send().then(() => null, String);
    this.note(request, failure ?? 'succeeds');
    return failure === null;
  }

  async close(): Promise<void> {
    await this.#client?.close();
  }

  async until(
    what: string,
    reached: (status: MongoDBStatus) => boolean | Promise<boolean>,
    pauseMillis = SECOND,
  ): Promise<MongoDBStatus> {
    for (const deadline = Date.now() + WAIT_LIMIT; Date.now() < deadline; await sleep(pauseMillis)) {
      const status = await this.status();
      if (await reached(status)) return status;
    }
    throw new Error(`not reached: ${what}; last status: ${JSON.stringify(this.#last)}`);
  }

  /** Keeps reading the status while `work` runs. */
  async during(work: Promise<unknown>): Promise<void> {
    let ended = false;
    const end = (): void => {
      ended = true;
    };
    work.then(end, end);
    for (; !ended; await sleep(SECOND)) await this.status();
    await work;
  }
}

function expectOutageMessage(expect: ExpectStatic, message = ''): void {
  expect.soft(message, 'the effect on applications comes first').toMatch(/^[^.:;]*\bwrit/i);
  expect.soft(message, 'commands belong in remedies').not.toMatch(/\b(belay|kubectl) |`/);
  expect.soft(message.length, message).toBeLessThanOrEqual(MAX_MESSAGE_LENGTH);
  expect.soft(message.split(/\. | · /).length, message).toBeLessThanOrEqual(2);
}

async function expectDown(
  expect: ExpectStatic,
  observer: Observer,
  lost: readonly string[],
  isSilent = false,
): Promise<void> {
  const { phase, message, health, members } = await observer.status();
  const [state, writes, cause] =
    isSilent && health?.state === 'Unknown'
      ? ['Unknown', 'Unknown', 'NotObserved']
      : ['Down', 'Unavailable', 'MajorityLost'];
  const reads = (await observer.serves('read')) ? 'Available' : 'Unavailable';
  expect.soft(phase).toBe('Degraded');
  expect.soft(health).toMatchObject({ state, reads, writes, replicaSets: [{ reads, writes }] });
  const [problem] = health?.problems ?? [];
  expect.soft(problem).toMatchObject({ cause, expected: false });
  expect.soft(problem?.members).toEqual(expect.arrayContaining([...lost]));
  for (const { name, state, votes } of members)
    if (state === 'SECONDARY' && votes === 1 && !lost.includes(name))
      expect.soft(problem?.members, 'a survivor is not missing').not.toEqual(expect.arrayContaining([name]));
  expectOutageMessage(expect, message);
  expect.soft(await observer.writableMetric()).toBe('0');
}

async function runOutage(expect: ExpectStatic, observer: Observer, outage: Outage): Promise<void> {
  const [type, severity] = ['NotWritable', 'critical'];
  const firing = { type, severity, state: 'firing' };
  const resolved = { type, state: 'resolved' };

  await expect.poll(() => observer.serves('write'), { timeout: WAIT_LIMIT }).toBe(true);
  await outage.begin();
  const before = await observer.until('the activity is in progress', (s) => outage.isInProgress(s), 100);
  expect(observer.criticalAlerts()).toEqual([]);
  const lost = await outage.loseMajority(before);
  observer.note('LOST', lost);

  // Once Belay has noticed the outage, no status may deny it.
  let noticed = false;
  const states: readonly unknown[] = outage.isSilent ? ['Down', 'Unknown'] : ['Down'];
  const stayDown = (what: string, reached: () => boolean): Promise<MongoDBStatus> =>
    observer.until(what, async ({ phase, health }) => {
      expect(await observer.serves('write'), 'a write without a majority').toBe(false);
      noticed ||= states.includes(health?.state);
      if (noticed) expect.soft([phase, health?.state]).toEqual(['Degraded', expect.toBeOneOf([...states])]);
      return reached();
    });
  await stayDown('a critical notification', () => observer.criticalAlerts().length > 0);
  const quietUntil = Date.now() + RESOLVE_AFTER + 2 * GROUP_WAIT;
  expectOutageMessage(expect, observer.criticalAlerts()[0]?.message);
  expect.soft(observer.criticalAlerts()[0]?.remedies).not.toEqual([]);
  await expectDown(expect, observer, lost, outage.isSilent);
  await observer.noteDescription();
  const during = await stayDown('the time of a resolution has passed', () => Date.now() > quietUntil);
  expect(await outage.isInProgress(during), 'the activity has not ended').toBe(true);
  await outage.whileDown?.(during);
  expect(observer.criticalAlerts()).toMatchObject([firing]);

  observer.note('RECOVER');
  await Promise.all([
    outage.recover(),
    observer.until('a write succeeds', async () => {
      const alerts = observer.criticalAlerts();
      if (await observer.serves('write')) return true;
      expect(alerts, 'nothing is resolved before a write succeeds').toMatchObject([firing]);
      return false;
    }),
  ]);
  await observer.during(outage.finish());
  observer.note('FINISHED');
  await observer.until(
    'the resolution, and a healthy database',
    ({ phase, health }) =>
      observer.criticalAlerts().length > 1 && phase === 'Ready' && health?.state === 'Healthy',
  );
  expect(await observer.writableMetric()).toBe('1');
  expect(await observer.serves('write')).toBe(true);
  expect(observer.criticalAlerts()).toMatchObject([firing, resolved]);
}

/** `expect` is that of the test's context, because outages run concurrently. */
export async function expectOutageReported(
  expect: ExpectStatic,
  plane: ControlPlane,
  outage: Outage,
): Promise<void> {
  const observer = new Observer(plane, outage);
  await runOutage(expect, observer, outage).finally(() =>
    Promise.all([observer.close(), observer.noteEvents()]),
  );
}
