import { readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type CliRig, makeCli, ORDERS_YAML, type RunOptions } from '../../../../test/support/cli/rig.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeCli();
  await cli.belay(['apply', '-f', '-'], { stdin: ORDERS_YAML });
});
afterEach(() => cli.close());

const edit = (editor: string, options: RunOptions = {}) =>
  cli.belay(['edit', 'mongodb', 'orders'], { ...options, env: { EDITOR: editor } });
const members = async (): Promise<string> =>
  (await cli.belay(['get', 'mongodb', 'orders', '-o', 'jsonpath={.spec.members}'])).out;

function takeKeptFile(err: string): string {
  const [, file = ''] = /it is kept in (\S+)/.exec(err) ?? [];
  const text = readFileSync(file, 'utf8');
  rmSync(dirname(file), { recursive: true });
  return text;
}

test('an edit is applied, and an unchanged or emptied file cancels it', async () => {
  for (const editor of ['true', "sed -i 'd'"])
    expect(await edit(editor)).toMatchObject({ code: 0, out: 'mongodb/orders unchanged\n' });
  expect(await edit("sed -i 's/members: 3/members: 5/'")).toMatchObject({
    out: 'mongodb/orders configured\n',
  });
  expect(await members()).toBe('5');
});

test.each([
  ['members: 3', 'members: 4', /orders.yaml.*spec.members/s],
  ['members: 3', 'members: [', /orders.yaml/],
  ['name: orders', 'name: other', /same kind, name and namespace/],
])('changing %s to %s is refused, and the file is kept', async (from, to, message) => {
  const { code, err } = await edit(`sed -i 's/${from}/${to}/'`);
  expect([code, err]).toEqual([4, expect.stringMatching(message)]);
  expect(takeKeptFile(err)).toContain(to);
  expect(await members()).toBe('3');
});

test('on a terminal, a refused edit can be corrected', async () => {
  const { code } = await edit("sed -i 's/members: 4/members: 5/; s/members: 3/members: 4/'", {
    ask: async () => true,
  });
  expect([code, await members()]).toEqual([0, '5']);
});

test("another user's change during the edit is not overwritten", async () => {
  const other: typeof fetch = async (url, init) => {
    if (String(url).includes('dryRun'))
      await cli.belay(['apply', '-f', '-'], { stdin: ORDERS_YAML.replace('members: 3', 'members: 7') });
    return fetch(url, init);
  };
  const { err } = await edit("sed -i 's/members: 3/members: 5/'", { fetch: other });
  expect(err).toContain('was changed while you edited it');
  expect(takeKeptFile(err)).toContain('members: 5');
  expect(await members()).toBe('7');
});

test('a missing editor and an invalid template are usage errors', async () => {
  expect(await edit('no-such-editor 2>/dev/null')).toMatchObject({
    code: 2,
    err: expect.stringContaining('not found'),
  });
  for (const output of ['jsonpath', 'jsonpath={.a'])
    expect(await cli.belay(['get', 'mongodb', '-o', output])).toMatchObject({ code: 2, out: '' });
});
