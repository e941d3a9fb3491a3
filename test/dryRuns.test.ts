/** Runs every command that only prints or plans, and every dry run of the API, and finds the store unchanged. */
import type { Command } from 'commander';
import { expect, test, vi } from 'vitest';
import { buildProgram } from '../src/cli/program.ts';
import {
  backedUp,
  bucket,
  MAIN,
  makeRecords,
  objectDocument,
  type RecordRig,
  secretDocument,
  shop,
  shopUser,
} from './support/server/records.ts';

const dryRunsOf = (command: Command, words: readonly string[]): readonly string[] => [
  ...command.options.flatMap(({ long = '' }) =>
    /^--(plan|print|dry-run)$/.test(long) ? [...words, long].join(' ') : [],
  ),
  ...command.commands.flatMap((child) => dryRunsOf(child, [...words, child.name()])),
];

const CHANGES = [
  secretDocument('app', { password: 'other' }),
  ...MAIN,
  bucket('new'),
  shopUser('new'),
  shop({ ...backedUp(), members: 5 }),
];

/** The default is the database's name. */
const ARGUMENTS: Record<string, string> = {
  plan: '-f -',
  'apply --dry-run': '-f -',
  'rehearse --plan': 'shop --drop-index one --collection shop.orders',
  'switchover --plan': 'shop shop-1',
  'replace --plan': 'shop shop-1',
  'resync --plan': 'shop shop-1',
  'move --plan': 'shop shop-1',
  'move-data --plan': 'shop shop-1 --to /mnt/data',
  'force-reconfig --plan': 'shop --acknowledge LoseUnreplicatedWrites',
  'override-windows --plan': 'shop --for 1h --reason test',
  'restore create --plan': 'shop --backup BACKUP',
  'restore undo --plan': 'earlier',
  'restore recover --print': 'shop -f - --from-namespace a -n b',
  'host drain --plan': 'db1',
  'lock-out --plan': '--user app --user databaseAdmin',
};

/** These connect to another deployment, so only their request is checked here. */
const INSPECTIONS = ['adopt --dry-run', 'migrate --dry-run'];

/** Only an agent's job can count the selected writes, so this plan creates a Restore that changes no data, and deletes it again. */
const PREVIEW = 'restore revert --plan';

const contentOf = async ({ api: { store }, files }: RecordRig) => [
  store.writes,
  await store.audit({ limit: 1 }),
  [...files],
];

test('no command that only prints or plans writes to the store or a storage', async () => {
  const rig = await makeRecords();
  const { body } = await rig.api.call('POST', '/api/v1/namespaces/a/backupstorages/main/import');
  const backup = body.items[0].metadata.name;
  const spec = { mongodbResourceRef: { name: 'shop' }, backup, namespaces: [] };
  await rig.api.store.create({
    kind: 'Restore',
    namespace: 'a',
    name: 'earlier',
    spec,
    status: { state: 'Succeeded' },
  });
  await rig.apply([objectDocument('Host', 'db1', {})], undefined, 'default');
  const before = await contentOf(rig);
  for (const command of ['plan', ...dryRunsOf(buildProgram(''), [])].filter(
    (each) => ![...INSPECTIONS, PREVIEW].includes(each),
  )) {
    const given = (ARGUMENTS[command] ?? 'shop').replace('BACKUP', backup);
    const requests: string[] = [];
    const { code, out, err } = await rig.belay(`${command} -n a ${given}`.split(' '), {
      stdin: CHANGES.map((each) => JSON.stringify(each)).join('\n---\n'),
      fetch: (url, options) => {
        requests.push(String(url));
        return fetch(url, options);
      },
    });
    // A plan may say that the change is refused, but the command must get as far as asking for it.
    expect
      .soft(
        [0, 10].includes(code) || requests.some((url) => /dryRun=plan|failover-plan/.test(url)),
        `${command}: ${err}`,
      )
      .toBe(true);
    if (command.endsWith('plan') && code === 0) expect.soft(out, command).toMatch(/nothing to do|^$/);
    expect(await contentOf(rig), command).toEqual(before);
  }
});

test.each(INSPECTIONS)('%s asks to save no Secret', async (command) => {
  const rig = await makeRecords();
  const fetch = vi.fn(async (..._: unknown[]) =>
    Response.json({ document: null, findings: [], secrets: [] }),
  );
  await rig.belay([...command.split(' '), 'old'], {
    env: { BELAY_ADOPT_URI: 'mongodb://old.invalid', BELAY_MIGRATE_URI: 'mongodb://old.invalid' },
    fetch,
  });
  expect(fetch.mock.calls).toMatchObject([
    [expect.anything(), { body: expect.stringContaining('"saveSecrets":false') }],
  ]);
});

test.each(['validate', 'plan'])('no request with dryRun=%s writes', async (mode) => {
  const rig = await makeRecords();
  const before = await contentOf(rig);
  for (const [method, path, body] of [
    ['POST', 'backupstorages', bucket('new')],
    ['PUT', 'mongodb/shop', shop({ ...backedUp(), members: 5 })],
    ['PATCH', 'mongodb/shop', { spec: { members: 5 } }],
  ] as const)
    expect((await rig.api.call(method, `/api/v1/namespaces/a/${path}?dryRun=${mode}`, { body })).status).toBe(
      200,
    );
  expect(await contentOf(rig)).toEqual(before);
});
