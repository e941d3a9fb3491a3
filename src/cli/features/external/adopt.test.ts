import { existsSync, readFileSync, statSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { type CliRig, makeCli, type Ran } from '../../../../test/support/cli/rig.ts';
import { freePort } from '../../../../test/support/engine/freePort.ts';

const STORAGES = `apiVersion: belay.dev/v1
kind: BackupStorage
metadata: {name: plain}
spec: {type: Filesystem, path: /srv/plain}
---
apiVersion: belay.dev/v1
kind: BackupStorage
metadata: {name: locked}
spec: {type: Filesystem, path: /srv/locked, encryption: {passwordSecretKeyRef: {name: gone}}}
`;
const BACKED_UP = {
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDB',
  metadata: { name: 'shop' },
  spec: {
    type: 'ReplicaSet',
    members: 1,
    adoption: { seeds: ['old:27017'], keyFileSecretRef: { name: 'key' }, backupsOnly: true },
    backup: { storage: 'locked', recoveryWindow: '14d' },
  },
};
let cli: CliRig;
let uri: string;

beforeAll(async () => {
  cli = await makeCli();
  uri = `mongodb://127.0.0.1:${await freePort()}/`;
  expect((await cli.belay(['apply', '-f', '-'], { stdin: STORAGES })).code).toBe(0);
});
afterAll(() => cli.close());

/** `answer` replaces the control plane's response to the discovery. */
const adopt = (words: string, answer?: () => Response): Promise<Ran> =>
  cli.belay(['adopt', 'orders', ...words.split(' ')], {
    env: { BELAY_ADOPT_URI: uri },
    fetch: async (url, init) =>
      answer && String(url).includes('/discoveries') ? answer() : fetch(url, init),
  });

function workInScratchDirectory(): void {
  const previous = process.cwd();
  process.chdir(cli.dir);
  onTestFinished(() => process.chdir(previous));
}

test.each([
  ['--backups-only', 4, /StorageMissing: the backups need a storage\n.*one of locked.*plain.*--backup-dir/],
  ['--backups-only --storage nas', 4, /StorageMissing: BackupStorage default\/nas does not exist/],
  ['--backups-only --storage plain', 4, /StoragePasswordMissing.*\n.*belay edit backupstorage plain/],
  ['--backups-only --storage locked', 4, /StoragePasswordMissing.*\n.*apply the Secret gone/],
  ['--backups-only --storage /srv/backups', 2, /pass --backup-dir/],
  ['--backups-only --watch', 2, /cannot be used with/],
  ['--storage plain', 4, /StoragePasswordMissing/],
  ['--watch --storage plain', 2, /use --backups-only/],
])('adopt %s prints the fix, and no document', async (words, code, fix) => {
  expect(await adopt(words)).toEqual({ code, out: '', err: expect.stringMatching(fix) });
});

test('a new storage gets its password only with a document, and never a second one', async () => {
  workInScratchDirectory();
  const [words, file] = ['--backups-only --backup-dir /srv/orders', 'orders-backups.secrets.yaml'];
  const report = (): Response =>
    Response.json({ replicaSet: null, document: BACKED_UP, findings: [], secrets: [] });
  expect((await adopt(words)).code).toBe(4);
  expect((await adopt(`${words} --dry-run`, report)).code).toBe(0);
  expect(existsSync(file)).toBe(false);
  const { out, err } = await adopt(words, report);
  expect(parseAllDocuments(out).map((document) => document.get('kind'))).toEqual([
    'BackupStorage',
    'MongoDB',
  ]);
  expect(err).toContain(`belay apply -f ${file} -f FILE`);
  expect(out + err).not.toMatch(/[0-9a-f]{48}/);
  expect(statSync(file).mode & 0o777).toBe(0o600);
  const secrets = readFileSync(file, 'utf8');
  expect((await adopt(words, report)).err).toContain(`${file} already exists`);
  expect(readFileSync(file, 'utf8')).toBe(secrets);
});

test('a new key for an existing database needs no further step', async () => {
  const report = (): Response =>
    Response.json({ replicaSet: null, document: BACKED_UP, findings: [], secrets: ['key'] });
  expect((await adopt('--backups-only', report)).err).toContain('The database already exists');
});

test('the list and the deletion say that Belay only backs the replica set up', async () => {
  const applied = await cli.belay(['apply', '-f', '-'], { stdin: JSON.stringify(BACKED_UP) });
  expect(applied.code, applied.err).toBe(0);
  expect((await cli.belay(['get', 'mongodb'])).out).toMatch(/^shop .*, backups only {2}Not protected$/m);
  const unconfirmed = await cli.belay(['delete', 'mongodb', 'shop']);
  expect(unconfirmed.err).toMatch(/removes its hidden member.*loses all further backups/s);
  expect(unconfirmed.err).not.toContain('destroys');
  expect((await cli.belay(['delete', 'mongodb', 'shop', '--yes', '--no-wait'])).code).toBe(0);
});
