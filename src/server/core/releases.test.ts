import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NEUTRAL_CATALOG } from '../../../test/support/catalog.ts';
import { makeRig } from '../../../test/support/effects/rig.ts';
import { silentLog } from '../../../test/support/engine/bench.ts';
import { tasksOn } from '../../../test/support/server/repeatedTasks.ts';
import { DAY, HOUR, MIB, MINUTE, SECOND } from '../../base/units.ts';
import type { AgentChange } from '../../channel/agents.ts';
import { SHIPPED_CATALOG } from '../../model/mongodb/advisories.ts';
import { EMPTY_CATALOG } from '../../model/mongodb/buildCatalog.ts';
import { readCatalogText } from './catalogFile.ts';
import { Releases } from './releases.ts';

const dated = (date: string, more: object = {}): string =>
  JSON.stringify({ ...EMPTY_CATALOG, date, ...more });

function setUp() {
  const { clock, store, fleet } = makeRig(['db1']);
  const dataDir = mkdtempSync(join(tmpdir(), 'belay-releases-'));
  onTestFinished(() => rmSync(dataDir, { recursive: true }));
  const seen = { changes: 0, told: [] as (readonly string[])[] };
  let listener = (_: AgentChange): void => {};
  const agents = {
    host: (name: string) => fleet.host(name),
    hosts: () => fleet.hosts(),
    onChange: (added: typeof listener) => {
      listener = added;
      return () => {};
    },
    expectReleases: async (_: string, versions: readonly string[]) => void seen.told.push(versions),
  };
  const open = async (location: string | undefined): Promise<Releases> => {
    const releases = new Releases({
      store,
      agents,
      clock,
      log: silentLog,
      dataDir,
      location,
      changed: () => void seen.changes++,
    });
    onTestFinished(() => releases.close());
    await releases.open();
    releases.addTasks(tasksOn(clock));
    return releases;
  };
  const report = (facts: object): void => {
    Object.assign(fleet.host('db1')?.facts ?? {}, facts);
    listener({ kind: 'host', host: 'db1' });
  };
  /** Reading takes real time, so the clock advances until the result is there. */
  const polled = <T>(step: number, read: () => T) =>
    expect.poll(async () => {
      await clock.advance(step);
      return read();
    });
  return { clock, store, file: join(dataDir, 'given.json'), seen, open, report, polled };
}

test('the catalog is the shipped one, or one in a data URL', async () => {
  const { open } = setUp();
  expect((await open(undefined)).known.catalog).toBe(SHIPPED_CATALOG);
  expect((await open(NEUTRAL_CATALOG)).known.catalog).toEqual(EMPTY_CATALOG);
});

test('a catalog can be saved as UTF-16', async () => {
  const bytes = Buffer.from(`\ufeff${JSON.stringify(EMPTY_CATALOG)}`, 'utf16le');
  const releases = await setUp().open(`data:application/json;base64,${bytes.toString('base64')}`);
  expect(releases.known.catalog).toEqual(EMPTY_CATALOG);
});

test('a file is read again, and a bad one keeps the last good catalog, also after a restart', async () => {
  const { file, open, seen, polled } = setUp();
  const releases = await open(file);
  expect([releases.known.catalog, releases.failure]).toEqual([
    SHIPPED_CATALOG,
    expect.stringContaining('ENOENT'),
  ]);
  writeFileSync(file, dated('2030-01-01'));
  await polled(10 * SECOND, () => releases.failure).toBeNull();
  const { known } = releases;
  expect(known.catalog.date).toBe('2030-01-01');
  for (const [text, reason] of [
    [dated('soon'), 'date is invalid'],
    [' '.repeat(5 * MIB), 'larger than 4 MiB'],
    ['{', 'not JSON'],
  ] as const) {
    writeFileSync(file, text);
    await polled(10 * SECOND, () => releases.failure).toContain(reason);
  }
  writeFileSync(file, dated('2030-01-01'));
  await polled(10 * SECOND, () => releases.failure).toBeNull();
  expect(releases.known).toBe(known);
  expect(seen.changes).toBe(1);
  await releases.close();
  rmSync(file);
  expect((await open(file)).known.catalog.date).toBe('2030-01-01');
  expect((await open(`${file}.other`)).known.catalog).toBe(SHIPPED_CATALOG);
});

test('a hanging file does not use up the threads for other files, and is read again when it responds', async () => {
  const { file } = setUp();
  execFileSync('mkfifo', [file]);
  for (let attempt = 0; attempt < 8; attempt++) {
    const stop = new AbortController();
    const reading = readCatalogText(file, stop.signal).catch(String);
    await stat(file);
    stop.abort();
    expect(await reading).toContain('did not arrive');
  }
  closeSync(openSync(file, 'r+'));
  rmSync(file);
  writeFileSync(file, 'text');
  await expect.poll(() => readCatalogText(file).catch(String)).toBe('text');
  expect(await readCatalogText(`file://${file}`)).toBe('text');
});

test('a URL is read once an hour, and its secrets appear in no message', async () => {
  const { clock, open, polled } = setUp();
  const site = { status: 200, requests: 0 };
  const server = createServer((_, response) => {
    site.requests++;
    response.writeHead(site.status).end(dated('2030-01-01'));
  }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}/catalog.json`;
  const releases = await open(`http://${address}?token=canary`);
  site.status = 503;
  await clock.advance(HOUR - MINUTE);
  expect([site.requests, releases.failure]).toEqual([1, null]);
  await polled(MINUTE, () => releases.failure).toBe(
    `the catalog http://${address} cannot be used: the server answered with status 503`,
  );
  expect(releases.known.catalog.date).toBe('2030-01-01');
  site.status = 200;
  await polled(5 * MINUTE, () => releases.failure).toBeNull();
  expect((await open(`http://user:canary@${address}`)).failure).toBe(
    `the catalog http://${address} cannot be used: it must be a valid URL without a user name or password`,
  );
});

test('the time at which a version was first offered is written once, and survives a restart', async () => {
  const { clock, store, open, report } = setUp();
  const start = Date.parse(SHIPPED_CATALOG.date);
  await clock.advance(start - clock.now());
  await store.initSetting('firstSeen/8.0.41', String(start + 1000 * DAY));
  const first = await open(undefined);
  report({ executables: {}, installable: ['8.0.39', '4.4.1', 'latest'] });
  await expect.poll(() => first.known.firstSeen).toEqual({ '8.0.39': start });
  await first.close();
  await clock.advance(HOUR);
  const { writes } = store;
  const second = await open(undefined);
  report({ installable: ['8.0.39', '8.0.41'] });
  await expect.poll(() => second.known.firstSeen).toEqual({ '8.0.39': start, '8.0.41': start + HOUR });
  expect(store.writes).toBe(writes);
});

test('a clock that is behind the catalog records no time until it is corrected', async () => {
  const { clock, store, open, report } = setUp();
  const date = Date.parse(SHIPPED_CATALOG.date);
  await clock.advance(date - DAY - MINUTE - clock.now());
  const releases = await open(undefined);
  report({ executables: {}, installable: ['8.0.39'] });
  await clock.advance(30 * SECOND);
  expect(await store.getSetting('firstSeen/8.0.39')).toBeNull();
  await clock.advance(MINUTE);
  await expect.poll(() => releases.known.firstSeen['8.0.39']).toBeGreaterThanOrEqual(date - DAY);
});

test('an agent is told once about the newest Percona releases that it does not know', async () => {
  const { file, seen, open, report } = setUp();
  const percona = ['8.0.34-15', '8.0.38-16', '8.0.40-17', '8.0.41-18'].map((version) => ({
    version,
    source: 'test',
  }));
  writeFileSync(file, dated('2030-01-01', { percona }));
  await open(file);
  report({});
  report({});
  expect(seen.told).toEqual([['8.0.41-18', '8.0.40-17']]);
});
