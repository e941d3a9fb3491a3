import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML, type Ran } from '../../../../test/support/cli/rig.ts';
import { ORDERS } from '../../../../test/support/server/rig.ts';
import { SECOND } from '../../../base/units.ts';
import { isCancelRefused } from './commands.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeCli();
  await cli.belay(['apply', '-q', '-f', '-'], { stdin: ORDERS_YAML });
  await cli.api.clock.advance(5 * SECOND);
});
afterEach(() => cli.close());

const pause = (paused: boolean) =>
  cli.api.call('PATCH', ORDERS, { body: { spec: { paused } }, type: 'application/merge-patch+json' });

/** Runs a subcommand and advances the clock until it ends. */
async function following(args: readonly string[], onText: (text: string) => void = () => {}): Promise<Ran> {
  let over = false;
  const running = cli.belay(args, { onText }).finally(() => {
    over = true;
  });
  while (!over) {
    await cli.api.clock.advance(SECOND);
    await new Promise((resolve) => setImmediate(resolve));
  }
  return running;
}

const named = (text: string): string => /orders-[a-z-]+-[a-z2-9]{4}/.exec(text)?.[0] ?? '';

test('A13.1 restart prints its operation, the progress of each member and the outcome', async () => {
  const { code, out, err } = await following(['restart', 'orders', '--member', 'orders-2']);
  const name = named(out);
  expect({ code, out }).toEqual({
    code: 0,
    out: `operations/${name} Succeeded: 1 member was restarted\n`,
  });
  expect(err).toContain(`operations/${name} requested\n`);
  expect(err).toContain('  orders-2   ✔ done\n');
  const listed = await cli.belay(['operations', 'orders']);
  expect(listed.out.split('\n')[0]).toMatch(
    /^NAME +TYPE +MONGODB +STATE +PROGRESS +CURRENT +SINCE +MESSAGE$/,
  );
  expect(listed.out).toMatch(
    new RegExp(`^${name} +Restart +orders +Succeeded +100 % +– +\\d+ s +1 member was restarted$`, 'm'),
  );
  const described = await cli.belay(['describe', 'operation', name]);
  expect(described.out).toContain('State        Succeeded, 100 %: 1 member was restarted\n');
  expect(described.out).toContain('Completed    orders-2\n');
  expect(described.out).toContain('Requester    the admin\n');
  const { out: events } = await cli.belay(['events', 'mongodb', 'orders']);
  const recorded = events.split('\n').flatMap((line) => /Operation\w+ .*/.exec(line)?.[0] ?? []);
  expect(recorded.map((line) => line.replace(/ +mongodb\/orders +/, ' '))).toEqual([
    `OperationStarted Restart ${name} (requested by the admin) started`,
    `OperationSucceeded Restart ${name} (requested by the admin): 1 member was restarted`,
  ]);
  // The outcome is printed once.
  expect(err).toContain('  state      Succeeded  100 %\n');
  const nobody = await cli.belay(['operations', 'nobody']);
  expect(nobody).toMatchObject({ code: 1, out: '' });
  expect(nobody.err).toBe('error NotFound: mongodb default/nobody does not exist\nfix: available: orders\n');
});

test('a database without operations is distinguished from a missing database', async () => {
  expect(await cli.belay(['operations', 'orders'])).toMatchObject({
    code: 0,
    out: '',
    err: 'orders has no operations\n',
  });
  expect(await cli.belay(['operations', 'mongodb/orders', '-o', 'json'])).toMatchObject({
    code: 0,
    out: expect.stringContaining('"items": []'),
  });
});

test('A13.1 --no-wait prints how to wait and cancel; cancel stops it; wait exits by its outcome', async () => {
  await pause(true);
  const asked = await cli.belay(['restart', 'mongodb/orders', '--no-wait']);
  const name = named(asked.out);
  expect(asked).toEqual({
    code: 0,
    out: `operations/${name} requested\n`,
    err: `wait: belay wait operation ${name} -n default   cancel: belay cancel ${name} -n default\n`,
  });
  await cli.api.clock.advance(SECOND);
  expect((await cli.belay(['describe', `operation/${name}`])).out).toContain(
    'State        Waiting: the cluster is paused',
  );
  const late = await cli.belay(['wait', 'operation', name, '--timeout', '2s']);
  expect(late.code).toBe(3);
  expect(late.err).toContain('Waiting: the cluster is paused');
  const stopped = await following(['cancel', `operations/${name}`]);
  expect(stopped).toMatchObject({
    code: 0,
    out: `operations/${name} Cancelled: cancelled before it started\n`,
  });
  expect((await cli.belay(['wait', 'operation', name])).code).toBe(1);
  expect((await cli.belay(['wait', 'operation', name, '--for', 'cancelled'])).code).toBe(0);
  expect(await cli.belay(['cancel', name])).toMatchObject({ code: 0, out: stopped.out });
});

test('A13.1 cancel does not wait for an operation that cannot stop safely', () => {
  const operation = (status: Readonly<Record<string, unknown>>) =>
    ({ metadata: { name: 'x' }, status }) as never;
  const kept = {
    cancelRequested: true,
    cancellable: false,
    message: 'not cancelled: it goes on',
    state: 'Running',
  };
  expect(isCancelRefused(operation(kept))).toBe(true);
  expect(isCancelRefused(operation({ ...kept, cancelRequested: false }))).toBe(false);
  expect(isCancelRefused(operation({ ...kept, cancellable: true }))).toBe(false);
  expect(isCancelRefused(operation({ ...kept, state: 'Succeeded' }))).toBe(false);
  expect(isCancelRefused(null)).toBe(false);
});

test('A13.1 Ctrl-C leaves an operation running, and prints how to wait and cancel', async () => {
  await pause(true);
  const stop = new AbortController();
  let seen = '';
  const { code, err } = await cli.belay(['restart', 'orders'], {
    signal: stop.signal,
    onText: (text) => {
      seen += text;
      if (seen.includes('Waiting')) stop.abort();
    },
  });
  const name = named(err);
  expect(code).toBe(130);
  expect(err).toContain(`operations/${name} continues in the background\n`);
  expect(err).toContain(`  cancel   belay cancel ${name} -n default\n`);
  const { body } = await cli.api.call('GET', `/api/v1/namespaces/default/operations/${name}`);
  expect(body.status).toMatchObject({ state: 'Waiting', cancelRequested: false });
});

test('a refused operation exits with 4, and each subcommand requests its own type', async () => {
  const refused = await cli.belay(['restart', 'orders', '--member', 'orders-9']);
  expect(refused).toMatchObject({ code: 4, out: '' });
  expect(refused.err).toContain('member orders-9 does not exist');
  expect(await cli.belay(['cancel', 'nobody'])).toMatchObject({ code: 1, out: '' });
  expect((await cli.belay(['restart'])).code).toBe(2);
  expect((await cli.belay(['rotate', 'keys', 'orders'])).code).toBe(2);
  expect((await cli.belay(['wait', 'mongodb', 'orders'])).code).toBe(2);
  expect((await cli.belay(['wait', 'operation', 'x', '--for', 'Ready'])).code).toBe(2);
  const off = await cli.belay(['balancer', 'off', 'orders']);
  expect(off.code).toBe(4);
  expect(off.err).toContain('StopBalancer of orders: only a sharded cluster has a balancer');
  const host = await cli.belay(['move', 'orders', 'orders-1', '--to', 'db77', '--avoid', 'db78']);
  expect(host.code).toBe(4);
  expect(host.err).toContain('spec.host  host db77 does not exist');
  expect(host.err).toContain('spec.avoidHosts.0  host db78 does not exist');
  const avoiding = (domain: string) => cli.belay(['move', 'orders', 'orders-1', '--avoid-domain', domain]);
  expect((await avoiding('rack=r9')).err).toContain('no host is in rack=r9; set spec.failureDomains');
  expect((await avoiding('r9')).err).toContain('must be key=value');
});

test('restart --plan shows the steps and does nothing', async () => {
  const { code, out } = await cli.belay(['restart', 'orders', '--plan']);
  expect(code).toBe(10);
  expect(out).toContain('3 restarts, at most one member down at a time, 1 election.');
  expect((await cli.belay(['operations'])).err).toContain('no operations found');
});
