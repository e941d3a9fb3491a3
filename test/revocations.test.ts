/** Crosses each kind of credential with each way in which older data or an older state returns. */

import { copyFileSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { asBelayError } from '../src/base/error.ts';
import { revokedSince } from '../src/base/revocations.ts';
import { secret } from '../src/base/secret.ts';
import { keyOf } from '../src/engine/informer.ts';
import type { Store } from '../src/engine/store.ts';
import { parseRevocations } from '../src/model/kinds/revocation.ts';
import { withLockOut } from '../src/mongodb/effects/changes/users/lockedOut.ts';
import { lockOutCredential } from '../src/mongodb/effects/changes/users/userObjects.ts';
import { knownAccess } from '../src/mongodb/effects/protection/restore/knownAccess.ts';
import type { DesiredUser } from '../src/mongodb/plan/changes/users/types.ts';
import { hasRevokedPassword } from '../src/mongodb/plan/changes/users/users.ts';
import type { State } from '../src/mongodb/plan/core/types.ts';
import { userRulesOf } from '../src/mongodb/plan/protection/collectionRestore/omissions.ts';
import { contentNotes } from '../src/mongodb/plan/protection/restore/contents.ts';
import { disabledUsers, userName } from '../src/mongodb/plan/protection/restore/returningUsers.ts';
import type { ActiveRestore } from '../src/mongodb/plan/protection/restore/types.ts';
import { listRevocations, recordRevocation } from '../src/security/revocations.ts';
import { openSecrets } from '../src/security/secrets.ts';
import { openTokens } from '../src/security/tokens.ts';
import { recognizeHost } from '../src/server/auth/hostKeys.ts';
import { storeUrlOf } from '../src/server/auth/masterKey.ts';
import { openState } from '../src/server/composition/state.ts';
import { systemClock } from '../src/server/core/clock.ts';
import { readKey } from '../src/server/features/projects/keys.ts';
import { inherit, restoreUsers } from '../src/server/features/recovery/inheritance.ts';
import {
  backupName,
  downloadBackup,
  uploadBackup,
  uploadRevocations,
} from '../src/server/features/state/files.ts';
import { applySecret } from '../src/server/objects/secretDocuments.ts';
import { adoptState, restoreState } from '../src/server/stateBackup.ts';
import {
  DATABASE,
  DECLARED,
  type Installation,
  informerOf,
  type Kind,
  MASTER_KEY,
  makeInstallation,
  openIn,
  passwordPath,
  SCENE,
  SILENT,
  type Twin,
  temporaryDirectory,
  userOf,
} from './support/revocations.ts';

/** `works`: it gives access. `unconfirmed`: it will once an admin confirms it. `absent`: this way does not carry it. */
type Access = 'works' | 'unconfirmed' | 'refused' | 'absent';
type Probe = (kind: Kind, twin: Twin) => Promise<Access> | Access;

const worksIf = (condition: unknown): Access => (condition ? 'works' : 'refused');
const isUser = (kind: Kind): boolean => [...DECLARED, 'undeclaredUser'].includes(kind);

/** Presents each credential to a store. */
function probeStore({ issued, uid }: Installation, store: Store): Probe {
  const tokens = openTokens(store, systemClock);
  const outcome = (attempt: Promise<unknown>): Promise<Access> =>
    attempt.then(
      () => 'works',
      (failure) => (asBelayError(failure).code === 'TokenDisabled' ? 'unconfirmed' : 'refused'),
    );
  return async (kind, twin) => {
    if (kind === 'undeclaredUser') return 'absent';
    if (kind === 'join') return outcome(tokens.useJoinToken(issued[twin].join.token.reveal(), 'db9'));
    if (kind === 'token' || kind === 'session' || kind === 'link')
      return outcome(tokens.identify(issued[twin][kind].token.reveal(), kind === 'token' ? 'api' : kind));
    if (kind === 'host') return worksIf(await recognizeHost(store, issued[twin].host));
    if (kind === 'apiKey') {
      const found = await readKey({ store, secrets: await openSecrets(store, MASTER_KEY) }, twin);
      return found?.key.disabled ? 'unconfirmed' : worksIf(found);
    }
    const user = await store.get({ ...DATABASE, kind: 'MongoDBUser', name: userOf(kind, twin).username });
    const state = (await store.loadState(uid))?.value as State;
    const desired = { uid: user?.metadata.uid, passwordFingerprint: 'old' } as DesiredUser;
    return worksIf(user && !hasRevokedPassword(state, desired));
  };
}

async function restoreInto(
  at: Installation,
  dataDir: string,
  replace = false,
  records = undefined,
): Promise<Probe> {
  await restoreState(
    at.file,
    { storeUrl: storeUrlOf(dataDir), dataDir, masterKey: MASTER_KEY },
    replace,
    records,
  );
  return probeStore(at, await openIn(dataDir));
}

/** Puts the copy in the place of the store, as a tool other than Belay would. */
async function rollBack({ store, informer, dataDir, file }: Installation): Promise<void> {
  await informer.close();
  await store.close();
  for (const name of globSync(join(dataDir, 'belay.db*'))) rmSync(name);
  copyFileSync(file, join(dataDir, 'belay.db'));
}

const namesOf = (kinds: readonly Kind[]): string[] =>
  kinds.flatMap((kind) => [userName(userOf(kind, 'gone')), userName(userOf(kind, 'kept'))]);

interface DataWay {
  /** The database that gets the data, if it is not the source. */
  readonly target?: 'clone' | 'other';
  readonly source?: object | null;
  readonly informer?: Installation['informer'];
}

/** Builds the planner's input for a restore of a backup that has every user. */
function restoreOf(at: Installation, { target, source: fields = {}, informer = at.informer }: DataWay) {
  const prefix = SCENE.state.backupPrefix;
  const status = { prefix, source: { uid: at.uid, managedUsers: namesOf(DECLARED) } };
  const backup = { metadata: DATABASE, spec: { mongodbResourceRef: DATABASE }, status };
  const settings = { users: namesOf([...DECLARED, 'undeclaredUser']) };
  const times = { restoreTo: at.copiedAt, pbmName: new Date(at.copiedAt).toISOString() };
  const source = fields && { ...DATABASE, database: DATABASE.name, prefix, settings, ...times, ...fields };
  const access = knownAccess(informer, DATABASE, source && (backup as never));
  const restore = {
    uid: 'r',
    source,
    time: null,
    namespaces: [],
    undo: 'earlier',
    access,
  } as unknown as ActiveRestore;
  const current = at.applied.filter(({ username }) => !/^gone-.*user$/.test(username));
  const users = (target ? [] : current).map((user) =>
    user.username === 'gone-password'
      ? { ...user, password: { fingerprint: 'new', since: Date.now() } }
      : user,
  );
  const kept = [{ name: 'earlier', at: at.copiedAt, directories: { users: at.applied } }];
  const state = {
    ...SCENE.state,
    users,
    restore: target === 'clone' ? { initialRestore: 'queued' } : { kept },
    ...(target && { backupPrefix: 'default/staging-0123abcd' }),
  } as State;
  const observed = users.map((user) => ({ ...user, passwordFingerprint: user.password.fingerprint }));
  const desired = { ...SCENE.desired, ...(target && { name: 'staging' }) };
  const input = {
    ...SCENE,
    all: [],
    state,
    desired,
    observed: { ...SCENE.observed, users: observed as unknown as DesiredUser[] },
  };
  return { input, restore };
}

/** Whether the agents leave a user of the data as it is. */
function probeData(at: Installation, way: DataWay): Probe {
  const { input, restore } = restoreOf(at, way);
  const { replacedPasswords = [], keptPasswords } = disabledUsers(input, restore);
  return (kind, twin) => {
    const name = userName(userOf(kind, twin));
    if (!isUser(kind)) return 'absent';
    return worksIf(!replacedPasswords.includes(name) && (keptPasswords?.includes(name) ?? true));
  };
}

const SNAPSHOT = { snapshot: { id: 's' } };

/** The record of the database from the time of the copy, or the current one. */
async function recordOf(at: Installation, isCurrent: boolean) {
  const objects = isCurrent ? at.informer.all('MongoDBUser') : at.objects;
  const record = {
    database: { metadata: DATABASE },
    users: objects.map(({ metadata: { name }, spec }) => ({ metadata: { name }, spec })),
    otherUsers: [],
    secrets: Object.fromEntries(
      objects.map(({ spec: { username } }) => [
        `${username}/password`,
        isCurrent && username === 'gone-password' ? 'new' : 'old',
      ]),
    ),
    revocations: isCurrent ? await listRevocations(at.store) : [],
  };
  return { record, storage: { metadata: DATABASE }, backup: { status: {} } } as never;
}

const ADMIN = { by: { role: 'admin' }, actor: {} } as never;
const NO_AUDIT = { record: async () => {} } as never;

const WAYS = {
  /** `belay state restore --replace` over an intact store. */
  replacedStore: (at) => restoreInto(at, at.dataDir, true),
  damagedStore: async (at) => {
    await rollBack(at);
    writeFileSync(join(at.dataDir, 'belay.db'), 'damaged');
    return restoreInto(at, at.dataDir, true);
  },
  /** On another machine, from a storage. */
  scheduledBackup: async (at) => {
    const [folder, { signal }] = [
      { type: 'filesystem', path: temporaryDirectory() } as const,
      new AbortController(),
    ];
    const name = backupName(at.installation, at.copiedAt, MASTER_KEY);
    await uploadBackup(folder, { file: at.file, name, key: MASTER_KEY, keepDays: 1 }, signal);
    const records = await listRevocations(at.store);
    // A control plane with an older store must not shorten the list.
    for (const each of [records.slice(1), records.slice(0, 1)])
      await uploadRevocations(
        folder,
        { installation: at.installation, records: each, key: MASTER_KEY },
        signal,
      );
    return restoreInto(
      at,
      temporaryDirectory(),
      false,
      (await downloadBackup(folder, name, MASTER_KEY, at.file)) as never,
    );
  },
  /** On another machine, from a file. The records are lost. */
  backupFile: (at) => restoreInto(at, temporaryDirectory()),
  /** The control plane starts on an older store, and has not detected that. */
  rolledBackStore: async (at) => {
    await rollBack(at);
    const resources = new AsyncDisposableStack();
    const options = {
      dataDir: at.dataDir,
      storeUrl: storeUrlOf(at.dataDir),
      masterKey: MASTER_KEY,
      log: SILENT,
    };
    await openState(options as never, { resources } as never).finally(() => resources.disposeAsync());
    return probeStore(at, await openIn(at.dataDir));
  },
  adoptedStore: async (at) => {
    await rollBack(at);
    await adoptState(storeUrlOf(at.dataDir), at.dataDir, true);
    return probeStore(at, await openIn(at.dataDir));
  },
  snapshot: (at) => probeData(at, { source: SNAPSHOT }),
  logical: (at) => probeData(at, {}),
  physical: (at) => probeData(at, { source: { physical: true } }),
  undo: (at) => probeData(at, { source: null }),
  clone: (at) => probeData(at, { source: SNAPSHOT, target: 'clone' }),
  otherDatabase: (at) => probeData(at, { source: SNAPSHOT, target: 'other' }),
  /** With `--users`, which brings back no user that has a MongoDBUser. */
  collections: (at) => {
    const { input, restore } = restoreOf(at, { source: SNAPSHOT });
    const { managedUsers } = userRulesOf(input, restore as never, []);
    return (kind, twin) =>
      isUser(kind) ? worksIf(!managedUsers.includes(userName(userOf(kind, twin)))) : 'absent';
  },
  /** An older backup, in a new installation that knows only the current record. */
  recovery: async (at) => {
    const store = await openIn(temporaryDirectory());
    const deps = { store, secrets: await openSecrets(store, MASTER_KEY), audit: NO_AUDIT };
    await inherit(deps, DATABASE, await recordOf(at, true), { mode: 'takeOver', caller: ADMIN });
    return probeData(at, { source: SNAPSHOT, target: 'clone', informer: await informerOf(store) });
  },
  /** A recovery or take-over with a record that is older than what the installation knows. */
  outdatedRecord: async (at) => {
    const { store, secrets } = at;
    for (const user of at.informer.all('MongoDBUser')) await store.update(keyOf(user), { delete: true });
    await secrets.delete('users/');
    const source = await recordOf(at, false);
    await inherit({ store, secrets, audit: NO_AUDIT }, DATABASE, source, { mode: 'takeOver', caller: ADMIN });
    const { users } = await restoreUsers(at, DATABASE, source['record'], async () => {});
    return (kind, twin) =>
      DECLARED.some((each) => each === kind)
        ? worksIf(users.includes(userOf(kind, twin).username))
        : 'absent';
  },
  unchangedFile: (at) => async (kind, twin) => {
    if (kind !== 'password') return 'absent';
    const name = userOf(kind, twin).username;
    const document = { namespace: DATABASE.namespace, name, values: { password: secret('old') } };
    await applySecret(at as never, document as never, { dryRun: false, by: null });
    return worksIf((await at.secrets.get(passwordPath(name)))?.reveal() === 'old');
  },
} satisfies Record<string, (at: Installation) => Promise<Probe> | Probe>;

type Way = keyof typeof WAYS;

/** The access of a credential that was revoked after the copy, and of one that was not. */
type Cell = readonly [gone: Access, kept: Access];
const OUT: Cell = ['refused', 'works'];
const CONFIRM: Cell = ['refused', 'unconfirmed'];
const NEITHER: Cell = ['refused', 'refused'];
const ABSENT: Cell = ['absent', 'absent'];
/** Only without any record. The restore says so, and the databases are paused. */
const RETURNS: Cell = ['works', 'works'];

const STATE: Record<Kind, Cell> = {
  token: CONFIRM,
  apiKey: CONFIRM,
  join: NEITHER,
  session: NEITHER,
  link: NEITHER,
  host: OUT,
  user: OUT,
  certificateUser: OUT,
  password: OUT,
  undeclaredUser: ABSENT,
};
const NOTHING = Object.fromEntries(Object.keys(STATE).map((kind) => [kind, ABSENT])) as Record<Kind, Cell>;
const allUsers = (cell: Cell): Record<Kind, Cell> => ({
  token: ABSENT,
  apiKey: ABSENT,
  join: ABSENT,
  session: ABSENT,
  link: ABSENT,
  host: ABSENT,
  user: cell,
  certificateUser: cell,
  password: cell,
  undeclaredUser: cell,
});
const UNCONFIRMED: Cell = ['unconfirmed', 'unconfirmed'];

/** A new way or kind of credential does not compile until it is in this table. */
const TABLE: Record<Way, Record<Kind, Cell>> = {
  replacedStore: { ...STATE, token: OUT, apiKey: OUT },
  damagedStore: STATE,
  scheduledBackup: STATE,
  backupFile: {
    ...STATE,
    ...{ token: UNCONFIRMED, apiKey: UNCONFIRMED },
    ...{ host: RETURNS, user: RETURNS, certificateUser: RETURNS, password: RETURNS },
  },
  rolledBackStore: { ...STATE, token: OUT, apiKey: OUT },
  adoptedStore: STATE,
  snapshot: allUsers(OUT),
  logical: allUsers(OUT),
  physical: allUsers(OUT),
  undo: allUsers(OUT),
  clone: allUsers(OUT),
  otherDatabase: allUsers(NEITHER),
  collections: { ...allUsers(NEITHER), undeclaredUser: OUT },
  recovery: allUsers(OUT),
  outdatedRecord: { ...allUsers(OUT), undeclaredUser: ABSENT },
  unchangedFile: { ...NOTHING, password: OUT },
};

test.each(Object.keys(WAYS) as Way[])('%s keeps revoked access out', async (way) => {
  const probe: Probe = await WAYS[way](await makeInstallation());
  const found: Partial<Record<Kind, Cell>> = {};
  for (const kind of Object.keys(STATE) as Kind[])
    found[kind] = [await probe(kind, 'gone'), await probe(kind, 'kept')];
  expect(found).toEqual(TABLE[way]);
});

/** The files that bring older data, objects or secrets back, each with its way, or with the reason why it needs none. */
const ENTRANCES: Readonly<Record<string, Way | { readonly because: string }>> = {
  'src/server/stateBackup.ts': 'backupFile',
  'src/server/features/recovery/service.ts': 'recovery',
  'src/server/features/recovery/ownData.ts': 'recovery',
  'src/cli/features/daemons/container/emptyVolume.ts': 'recovery',
  'src/server/features/recovery/takeOver.ts': 'outdatedRecord',
  'src/mongodb/plan/protection/restore/snapshots/stages.ts': 'snapshot',
  'src/mongodb/effects/protection/collectionRestore/steps.ts': 'collections',
  'src/server/opsmanager/recoveryRecord.ts': {
    because: 'the record has no tokens, and the operator publishes the current users before the pause ends',
  },
};

test('every file that brings something back has a row', () => {
  const call =
    /(?<!function |async |\.)\b(markRestored|recreateObject|copyStore|inherit|restoreUsers|switchData|userRulesOf)\(/;
  const files = globSync('src/{server,mongodb,cli}/**/*.ts').filter(
    (file) => !file.endsWith('.test.ts') && call.test(readFileSync(file, 'utf8')),
  );
  expect(files.toSorted()).toEqual(Object.keys(ENTRANCES).toSorted());
});

test('the plan names the users that stay out and those that Belay never declared, and --users keeps all', async () => {
  const at = await makeInstallation();
  const notes = (way: DataWay, fields = {}): string => {
    const { input, restore } = restoreOf(at, way);
    return contentNotes(input.state, { ...restore, ...fields }, true).join('\n');
  };
  expect(notes({})).toMatch(/stay deleted: .*admin\.gone-user/);
  expect(notes({})).toMatch(/do not work: admin\.gone-undeclareduser;/);
  expect(notes({})).toMatch(/without a MongoDBUser .*: admin\.kept-undeclareduser$/);
  expect(notes({ target: 'clone' })).toMatch(/without a MongoDBUser .*: admin\.kept-undeclareduser$/);
  expect(notes({ target: 'other' })).toMatch(/are removed: .*admin\.kept-user.*--users/);
  expect(notes({}, { allUsers: true })).toMatch(/without a MongoDBUser .*admin\.gone-user/);
  const { input, restore } = restoreOf(at, { target: 'other' });
  expect(disabledUsers(input, { ...restore, allUsers: true })).toEqual({});
});

test('a new installation that has applied the unchanged file gets the current password from the record', async () => {
  const store = await openIn(temporaryDirectory());
  const deps = { store, secrets: await openSecrets(store, MASTER_KEY), audit: NO_AUDIT };
  await deps.secrets.put(passwordPath('gone-password'), secret('old'));
  await inherit(deps, DATABASE, await recordOf(await makeInstallation(), true), {
    mode: 'takeOver',
    caller: ADMIN,
  });
  expect((await deps.secrets.get(passwordPath('gone-password')))?.reveal()).toBe('new');
});

test('a lock-out that could not replace the credentials holds in a restore and in a clone', async () => {
  const at = await makeInstallation();
  const user = at.objects.find(({ spec }) => spec.username === 'kept-certificateuser')!;
  const credential = { ...lockOutCredential(DATABASE, user.spec), lockedOut: user.metadata.uid };
  await recordRevocation(at.store, credential, Date.now());
  const records = await listRevocations(at.store);
  expect(parseRevocations(JSON.stringify(records))).toEqual(records);
  const informer = await informerOf(at.store);
  expect(await probeData(at, { target: 'clone', informer })('certificateUser', 'kept')).toBe('refused');
  const { input, restore } = restoreOf(at, { informer });
  const users = input.observed.users.map((each) => withLockOut(each, user.metadata.uid));
  expect(
    disabledUsers({ ...input, observed: { ...input.observed, users } }, restore).replacedPasswords,
  ).toContain(userName(user.spec));
});

test("a backup from before an adoption is the database's own, if it has its replica set's name", async () => {
  const at = await makeInstallation();
  const accessWith = (name = '') =>
    probeData(at, { source: { prefix: 'pbm', replicaSets: [{ name }] } })('undeclaredUser', 'kept');
  expect([accessWith(SCENE.state.replicaSets[0]?.name), accessWith('other')]).toEqual(['works', 'refused']);
});

test('a replaced store that lacks a known revocation vouches for no token', async () => {
  const at = await makeInstallation();
  await rollBack(at);
  expect(await (await restoreInto(at, at.dataDir, true))('token', 'kept')).toBe('unconfirmed');
});

test('a name that is revoked again counts again, whatever the clock says', () => {
  const first = { kind: 'host', name: 'db1', revision: 1, at: 9 } as const;
  const second = { ...first, revision: 2, at: 1 };
  expect(revokedSince([second, first], [first])).toEqual([second]);
  expect(revokedSince([first], [second])).toEqual([]);
});
