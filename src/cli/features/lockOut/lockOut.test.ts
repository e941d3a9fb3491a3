import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { app, orders } from '../../../../test/support/server/rig.ts';
import { MINUTE } from '../../../base/units.ts';

let cli: CliRig;
let laptop: { readonly id: string; readonly token: string };
let known: string;

const connect = async (env = {}): Promise<string> =>
  (await cli.belay(['connect', 'orders', '--user', 'orders-app', '--print'], { env })).out;

beforeEach(async () => {
  cli = await makeCli();
  for (const body of [orders(), app()]) await cli.api.call('POST', '/api/v1/apply', { body });
  await cli.api.clock.advance(MINUTE);
  laptop = (await cli.api.call('POST', '/api/v1/tokens', { body: { name: 'laptop', role: 'admin' } })).body;
  known = await connect({ BELAY_TOKEN: laptop.token });
});
afterEach(() => cli.close());

test('without a terminal, the offer is a command, which replaces the passwords of a revoked token', async () => {
  const revoked = await cli.belay(['lock-out', '--token', laptop.id]);
  expect(revoked).toMatchObject({
    code: 0,
    out: expect.stringContaining('it read the password of orders-app'),
  });
  expect(await connect()).toBe(known);
  const replaced = await cli.belay(/: belay (.*)/.exec(revoked.err)![1]!.split(' '));
  expect(await connect()).not.toBe(known);
  // These agents are of the previous release.
  expect(replaced).toMatchObject({
    code: 1,
    out: expect.stringMatching(/not confirmed by orders-0: .*upgrade it/),
  });
  expect(replaced.out).not.toContain('connections have ended');
});

test.for([true, false])(
  'in a terminal, the token is revoked before the question, which is answered with %s',
  async (answer) => {
    const ask = async (): Promise<boolean> => {
      expect(await cli.api.store.getToken(laptop.id)).toBeNull();
      return answer;
    };
    await cli.belay(['lock-out', '--token', laptop.id], { ask });
    expect((await connect()) !== known).toBe(answer);
  },
);

test('a token locks itself out, also if it is given before the command', async () => {
  const ran = await cli.belay(['--token', laptop.token, 'lock-out', '--token', laptop.id], {
    ask: async () => true,
  });
  expect(ran).toMatchObject({ code: 0, err: expect.stringContaining('your own token') });
});

test('a plan, a missing name and the value of a token change nothing', async () => {
  for (const [words, code] of [
    [['--token', laptop.id, '--replace-secrets', '--plan'], 10],
    [[], 2],
    [['--user', 'orders-app', '--replace-secrets'], 2],
    [['--user', 'orders-app', '--token', laptop.token], 2],
  ] as const) {
    const ran = await cli.belay(['lock-out', ...words]);
    expect(ran.code, ran.err).toBe(code);
    expect(ran.out + ran.err).not.toContain(laptop.token);
  }
  expect(await connect({ BELAY_TOKEN: laptop.token })).toBe(known);
});
