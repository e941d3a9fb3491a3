/** Databases lose their first site, fail over, and get it back, with a writer in each site. */

import { globSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { WITHHELD_FILE } from '../../../src/agent/core/layout.ts';
import { MINUTE, type Millis, SECOND } from '../../../src/base/units.ts';
import { applyS3Storage } from '../backups.ts';
import { killChild, processesOn } from '../hosts.ts';
import { createNetwork } from '../namespaces.ts';
import { addressOf, CONTROL } from '../network/hosts.ts';
import { resticEnvironment } from '../restic.ts';
import { startS3, type TestS3 } from '../s3.ts';
import { ENCRYPTION } from '../snapshots.ts';
import { Stack } from '../stack.ts';
import { type Loss, Sites } from './sites.ts';
import { type Layout, note, Stretched } from './stretched.ts';

const ZONES = { a: ['a1', 'a2'], b: ['b1', 'b2'], c: ['c1'] };
const LIMIT = 15 * MINUTE;

interface Group {
  readonly layouts: readonly Layout[];
  readonly losses: readonly (readonly [Loss, 'with' | 'without'])[];
}

let sites: Sites;
let s3: TestS3 | undefined;
let databases: readonly Stretched[] = [];

const each = <T>(work: (database: Stretched) => Promise<T>): Promise<T[]> => Promise.all(databases.map(work));
const files = (): readonly string[] =>
  databases.flatMap(({ db }) => ['-f', sites.file(`${db.name}.json`, db.document())]);
const restoreState = (...flags: readonly string[]): Promise<string> =>
  sites.stack.run(
    ...['state', 'restore', 'latest', '-f', sites.file('disk.json', sites.storage)],
    ...['--data', sites.standbyData, '--master-key-file', sites.masterKey, ...flags],
  );

async function applyStorages(stack: Stack): Promise<void> {
  await sites.applyStorage(stack);
  if (s3 !== undefined) await applyS3Storage(stack, s3, 'bucket', ENCRYPTION);
}

async function setUp({ layouts }: Group): Promise<void> {
  const { c, ...two } = ZONES;
  sites = await Sites.start(layouts.includes('three') ? ZONES : two);
  s3 = layouts.includes('unequal') ? await startS3({ address: addressOf(CONTROL) }) : undefined;
  await applyStorages(sites.stack);
  databases = await Promise.all(
    layouts.map((layout) =>
      Stretched.create(sites, layout, layout === 'unequal' ? ['bucket', 'disk'] : ['disk']),
    ),
  );
  await sites.stack.run('state', 'schedule', 'disk');
  await each((database) => database.untilOffered(Date.now()));
  await each((database) => database.mark(Date.now() + 2 * SECOND));
}

async function tearDown(): Promise<void> {
  await each((database) => database.stopWriters());
  databases = [];
  await Promise.all([sites?.stop(), s3?.close()]);
}

/** Returns when the survivors have been forced. */
async function failOver(loss: Loss, withControlPlane: boolean): Promise<Millis> {
  const failover = async (...flags: readonly string[]): ReturnType<Stack['belay']> => {
    const args = ['site', 'failover', 'a', '--yes', ...flags, ...(withControlPlane ? files() : [])];
    const result = await sites.stack.belay(args);
    note(`belay ${args.join(' ')}\n${result.out}${result.err}`);
    return result;
  };
  if (withControlPlane) expect(await restoreState('--check')).toContain('this machine can restore');
  await sites.lose(loss, withControlPlane);
  const lostAt = Date.now();
  note(`site a is ${loss}`);
  if (withControlPlane) await restoreState().then(() => sites.startStandby());
  if (loss === 'cut off')
    expect(await failover()).toMatchObject({ code: 4, err: expect.stringContaining('--even-if-writing') });
  const { code, out } = await failover(...(loss === 'cut off' ? ['--even-if-writing'] : []));
  const forcedAt = Date.now();
  expect(code).toBe(0);
  await each(async (database) => {
    const { layout, canSplit } = database;
    const verdict =
      layout === 'three' ? 'is not forced' : `is forced: .* ${canSplit ? 'can' : 'cannot'} form a majority`;
    expect(out).toMatch(new RegExp(`${layout}\\S* ${verdict}`));
    const resumedAt = await database.untilWriteIn('b', lostAt + 3 * SECOND);
    note(`${layout}: site b wrote ${(resumedAt - lostAt) / SECOND} s after the loss`);
  });
  return forcedAt;
}

/** The storages alone stop the members that were left out, but neither a router nor the member of a replica set that was not forced. */
function untilOldMembersStop(): Promise<void> {
  const { stack, lostHosts } = sites;
  const count = (...layouts: readonly Layout[]): number =>
    databases.filter(({ layout }) => layouts.includes(layout)).length;
  const leftOut = lostHosts.length * (count('equal', 'unequal') + 2 * count('sharded'));
  const marks = (host: string): readonly string[] =>
    globSync(`${stack.agentDir(host)}/volumes/**/${WITHHELD_FILE}`);
  return stack.until(
    () =>
      lostHosts.flatMap(marks).length === leftOut &&
      lostHosts.flatMap((host) => processesOn(stack, host)).length <= count('three', 'sharded'),
    'the members in site a to stop',
  );
}

async function loseSiteAndGoBack(loss: Loss, withControlPlane: boolean): Promise<void> {
  const { stack } = sites;
  const forcedAt = await failOver(loss, withControlPlane);
  // Site a was still archiving its own writes then, if it could.
  await each((database) => database.mark(database.layout === 'sharded' ? forcedAt : forcedAt - 5 * SECOND));
  await each((database) => database.untilOffered(Date.now() + 2 * SECOND));
  await sites.bringBack(async () => {
    await untilOldMembersStop();
    if (withControlPlane) await sites.untilSuperseded('unequal');
    note('the link to site a returns');
  });
  if (withControlPlane) await each(({ layout }) => sites.untilSuperseded(layout));
  await each(async (database) => {
    await database.db.ready();
    const missing = await database.expectMissingWritesReported();
    if (database.canSplit && loss === 'cut off') expect(missing).toBeGreaterThan(10);
    expect(await database.hasPrimariesIn('b')).toBe(true);
  });
  if (withControlPlane) await killChild(sites.former.process);

  await stack.run('apply', ...files());
  await each(async (database) => {
    await stack.until(() => database.hasPrimariesIn('a'), `the primaries of ${database.layout} in site a`);
    await database.untilWriteIn('a', Date.now());
    await database.db.ready();
  });
  const incidents = await stack.run('incidents', '-o', 'json');
  note(await stack.run('incidents'));
  expect(incidents).not.toContain('RestorableRangeEnded');
}

async function restoreEverywhere(): Promise<void> {
  await each((database) => database.mark(Date.now()));
  await each((database) => database.expectExactRestores());
  await sites.halt();
  const fresh = await Stack.start({ env: await resticEnvironment() });
  fresh.patience *= 2;
  onTestFinished(() => fresh.stop());
  await applyStorages(fresh);
  await each((database) => database.expectExactRecovery(sites, fresh));
}

/** Declares a test for each loss, and one for the restores. They build on each other. */
export function testLosses(group: Group): void {
  const options = { timeout: LIMIT };
  beforeAll(() => createNetwork({ zones: ZONES }));
  beforeAll(() => setUp(group), LIMIT);
  afterAll(tearDown);
  test.each(group.losses)('site a is %s %s the control plane, and returns', options, (loss, lost) =>
    loseSiteAndGoBack(loss, lost === 'with'),
  );
  test('the offered times restore exactly, also on a new installation', options, restoreEverywhere);
}
