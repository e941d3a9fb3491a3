/** Locking a primary suggests --step-down. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML } from '../../../../test/support/cli/rig.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeCli();
});
afterEach(() => cli.close());

/** Creates a Ready replica set with one host per member, and returns the primary's host. */
async function readySet(members: number): Promise<string> {
  for (const host of ['db1', 'db2', 'db3']) {
    const yaml = `apiVersion: belay.dev/v1\nkind: Host\nmetadata: {name: ${host}}\nspec: {}\n`;
    await cli.belay(['apply', '-f', '-'], { stdin: yaml });
  }
  await cli.belay(['apply', '-f', '-'], { stdin: ORDERS_YAML.replace('members: 3', `members: ${members}`) });
  await cli.api.clock.advance(10_000);
  const { body } = await cli.api.call('GET', '/api/v1/namespaces/default/mongodb/orders');
  expect(body.status.phase).toBe('Ready');
  return body.status.members[0].hostName;
}

test('C6.1 create, get and explain suggest --step-down for a primary, unless it was given', async () => {
  const host = await readySet(3);
  const hints = async (...words: readonly string[]): Promise<readonly string[]> =>
    (await cli.belay(['maintenance', ...words])).out.split('\n').filter((line) => line.includes('primary'));
  const explained = await hints('explain', '--host', host);
  expect(explained).toEqual([
    expect.stringMatching(
      /^ +current primary: orders-0; stopping it pauses writes until a new primary is elected; to step it down first, create the task with --step-down$/,
    ),
  ]);
  expect(await hints('explain', '--node', 'orders-0')).toHaveLength(1);
  expect(await hints('explain', '--node', 'orders-1')).toEqual([]);
  const created = await hints('create', '--host', host, '--name', 'kernel');
  expect(created).toEqual([
    expect.stringContaining('run belay maintenance drop kernel and create the task again with --step-down'),
  ]);
  expect(await hints('get', 'kernel')).toEqual(created);
  await cli.belay(['maintenance', 'drop', 'kernel']);
  await cli.api.clock.advance(6_000);
  const withFlag = await hints('create', '--host', host, '--name', 'again', '--step-down');
  expect(withFlag).toEqual([
    expect.stringContaining('orders-0 is primary of default/orders and must step down first'),
  ]);
});

test('C6.1 --step-down is not suggested for the only member', async () => {
  const host = await readySet(1);
  const { out } = await cli.belay(['maintenance', 'create', '--host', host, '--mode', 'force']);
  expect(out).toContain('orders-0 (PRIMARY)');
  expect(out).not.toContain('--step-down');
});
