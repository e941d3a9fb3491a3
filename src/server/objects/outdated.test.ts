import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML, USER_YAML } from '../../../test/support/cli/rig.ts';
import { CA_PEM, ORDERS } from '../../../test/support/server/rig.ts';
import { BelayError } from '../../base/error.ts';
import { MINUTE, SECOND } from '../../base/units.ts';
import { apiRoutes } from '../routes.ts';

/** What a response says only about a database that works. */
const WORKING =
  /"(phase|label)":"Ready"|"state":"Healthy"|"health":"healthy"|"writes":"Available"|"type":"Ready","status":"True"|^belay_database_(ready|writable)\{.*\} 1$/m;

let cli: CliRig;

beforeEach(async () => {
  cli = await makeCli(({ readiness }) => ({
    readiness: async () => ({
      ...(await readiness()),
      store: cli.api.control.engine.leases.failure?.code ?? 'ok',
    }),
  }));
  await cli.belay(['apply', '-f', '-'], { stdin: `${ORDERS_YAML}---\n${USER_YAML}` });
  await cli.api.clock.advance(10 * SECOND);
});
afterEach(() => cli.close());

const FULL = new BelayError('StoreFull', 'no space');
const fillDisk = () => vi.spyOn(cli.api.store, 'heartbeat').mockRejectedValue(FULL);
const status = async () => (await cli.api.call('GET', ORDERS)).body.status;

/** Requests every route that reads, and returns those that show something as working. Hosts are observed live. */
async function routesShowingHealth(): Promise<readonly string[]> {
  const showing: string[] = [];
  for (const { method, path } of apiRoutes(cli.api.deps, () => CA_PEM)) {
    if (method !== 'GET' || /\/(hosts|topologies)\b/.test(path)) continue;
    const name = path.includes('/mongodbusers/') ? 'orders-app' : 'orders';
    const url = path.replace('{ns}', 'default').replace(/\{\w+\}/g, name);
    if (WORKING.test((await cli.api.call('GET', url)).text)) showing.push(path);
  }
  return showing;
}

test('while the store fails, no route shows a database or its user as working', async () => {
  const showing = await routesShowingHealth();
  expect(showing).toEqual(
    expect.arrayContaining(['/api/v1/mongodb', '/api/v1/mongodbusers', '/api/v1/fleet']),
  );
  expect(showing).toContainEqual(expect.stringContaining('metrics'));
  const full = fillDisk();
  await cli.api.clock.advance(7 * SECOND);
  expect(await routesShowingHealth()).toEqual([]);
  full.mockRestore();
  await cli.api.clock.advance(10 * SECOND);
  expect(await routesShowingHealth()).toEqual(showing);
});

test('status, get, describe, wait and doctor name the full disk, and a running wait ends when it has space', async () => {
  const full = fillDisk();
  await cli.api.clock.advance(7 * SECOND);
  const cause = expect.stringContaining("the control plane's disk is full");
  expect(await cli.belay(['status'])).toMatchObject({ out: cause });
  expect(await cli.belay(['doctor'])).toMatchObject({ code: 1, out: cause });
  expect(await cli.belay(['describe', 'mongodb', 'orders'])).toMatchObject({ out: cause });
  expect((await cli.belay(['get', 'mongodb'])).out).toMatch(/Unknown.*0\/3|0\/3.*Unknown/);
  const waits = Promise.withResolvers<void>();
  const waiting = cli.belay(['wait', 'mongodb', 'orders', '--for', 'Ready'], {
    onText: (text) => text.includes('disk is full') && waits.resolve(),
  });
  expect(await Promise.race([waiting, waits.promise])).toBeUndefined();
  full.mockRestore();
  await cli.api.clock.advance(10 * SECOND);
  expect(await waiting).toMatchObject({ code: 0 });
});

test('a failure that ends at once changes nothing', async () => {
  const before = await status();
  vi.spyOn(cli.api.store, 'heartbeat').mockRejectedValueOnce(FULL);
  for (let second = 0; second < 8; second++) {
    await cli.api.clock.advance(SECOND);
    expect(await status()).toEqual(before);
  }
});

test('a store that does not answer makes the statuses outdated', async () => {
  const answer = Promise.withResolvers<never>();
  vi.spyOn(cli.api.store, 'heartbeat').mockReturnValueOnce(answer.promise);
  await cli.api.clock.advance(35 * SECOND);
  const shown = await status();
  answer.reject(FULL);
  expect(shown).toMatchObject({ health: { state: 'Unknown' }, problems: { 0: { code: 'StatusOutdated' } } });
});

test('a status that cannot be written is outdated although the leases are renewed', async () => {
  const commit = vi.spyOn(cli.api.store, 'commit').mockRejectedValue(FULL);
  cli.api.fleet.connect('db1', false);
  await cli.api.clock.advance(MINUTE);
  expect(await status()).toMatchObject({ message: expect.stringContaining('disk is full') });
  commit.mockRestore();
  await cli.api.clock.advance(5 * MINUTE);
  expect(JSON.stringify(await status())).not.toContain('StatusOutdated');
});
