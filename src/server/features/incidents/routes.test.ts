import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { orders } from '../../../../test/support/server/rig.ts';
import { incident, OPEN } from '../../../../test/support/store/incident-suite.ts';
import { formatMoment, HOUR, MINUTE, SECOND } from '../../../base/units.ts';
import { SILENCE_KIND } from '../notifications/silences.ts';

let cli: CliRig;
const belay = (line: string): ReturnType<CliRig['belay']> => cli.belay(['-n', 'shop', ...line.split(' ')]);
const out = async (line: string): Promise<string> => (await belay(line)).out;

async function apply(namespace: string, spec = {}): Promise<void> {
  await cli.api.call('POST', '/api/v1/apply', { body: orders(spec, { namespace }) });
  await cli.api.clock.advance(2 * SECOND);
}

beforeAll(async () => {
  cli = await makeCli();
  await apply('shop');
  await apply('bank');
  await cli.api.store.commit({
    incidents: [incident('a', 0), incident('b', HOUR, OPEN), incident('c', 2 * HOUR, { namespace: 'bank' })],
  });
});
afterAll(() => cli.close());

test('incidents are listed, filtered, shown and acknowledged', async () => {
  expect(await out('incidents orders')).toMatch(
    /a +orders +1970-01-01T00:00:00Z +1 min +Closed +writes stopped +orders has no majority/,
  );
  expect(await out('incidents -A -o name --since 1970-01-01T00:30:00Z')).toBe('c\nb\n');
  expect(await out('incidents --open -o name')).toBe('b\n');
  expect(await out('incident acknowledge b --note mine')).toContain('acknowledged');
  expect(await out('incident show b')).toMatch(/Acknowledged: .*: mine\n.*orders-1 is primary/s);
  expect(await cli.api.store.audit({ limit: 1 })).toMatchObject([
    { action: 'acknowledgeIncident', target: 'Incident/b' },
  ]);
});

test('a token sees only its namespaces, and a viewer changes nothing', async () => {
  const { api } = cli;
  const { token } = (
    await api.call('POST', '/api/v1/tokens', { body: { name: 'team', role: 'viewer', namespaces: ['shop'] } })
  ).body;
  const call = (method: string, path: string) => api.call(method, `/api/v1/${path}`, { token });
  await belay('silence orders --for 1m -n bank');
  const first = (await call('GET', 'incidents?limit=1')).body;
  expect(first.items).toMatchObject([{ id: 'b' }]);
  expect((await call('GET', `incidents?limit=1&continue=${first.continue}`)).body).toMatchObject({
    items: [{ id: 'a' }],
    continue: null,
  });
  expect(await out('silence')).toContain('bank');
  expect((await call('GET', 'silences')).body.items).toEqual([]);
  expect((await call('GET', 'namespaces/shop/incidents/c')).status).toBe(404);
  expect((await call('POST', 'namespaces/shop/incidents/b/acknowledge')).status).toBe(403);
  expect((await call('PUT', 'namespaces/shop/mongodb/orders/silence')).status).toBe(403);
});

test('a silence expires, is replaced and ends', async () => {
  await cli.api.clock.advance(MINUTE);
  expect((await belay('silence')).err).toBe('no database is silenced\n');
  await belay('silence orders --for 5m');
  await belay('silence orders --for 2h --reason rack');
  expect(JSON.parse(await out('silence -o json'))).toMatchObject([{ namespace: 'shop', reason: 'rack' }]);
  expect(await out('describe mongodb orders')).toMatch(
    /Silenced +until .*\nIncident +writes stopped since \S+ belay incident show b -n shop\n/,
  );
  expect(await out('silence orders --end')).toContain('no longer');
  expect((await cli.api.store.list({ kind: SILENCE_KIND })).items).toEqual([]);
});

test.each([
  ['incidents ordres', 'ordres'],
  ['incidents --since 1h --until 2h', 'must be earlier'],
  ['incident acknowledge c', 'does not exist in namespace shop'],
  ['silence orders', '--for or --end'],
  ['silence orders --for 31d', 'from 1m to 30d'],
  ['silence ordres --for 1h', 'does not exist'],
  ['events --since yesterday', 'is not a time'],
])('%s is refused', async (line, message) => {
  const { code, err } = await belay(line);
  expect(err).toContain(message);
  expect(code).not.toBe(0);
});

test('equal events are listed at their own times', async () => {
  const since = formatMoment(cli.api.clock.now());
  for (const members of [5, 3, 5]) await apply('shop', { members });
  const listed = await out(`events mongodb orders --reason SpecChanged --since ${since}`);
  expect(listed.match(/spec.members.*/g)).toEqual(
    ['3 to 5', '5 to 3', '3 to 5'].map((text) => `spec.members from ${text}`),
  );
  expect(new Set(listed.match(/^\S+Z/gm)).size).toBe(3);
  expect((await out('events --reason SpecChanged')).match(/spec.members/g)).toHaveLength(2);
  expect(await out('events --reason SpecChanged --type Warning')).toBe('');
});
