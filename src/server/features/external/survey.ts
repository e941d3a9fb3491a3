/** Reads what discovery needs from an external deployment. Every command only reads. */
import type { Document, MongoClient } from 'mongodb';
import { readEffectiveSettings } from '../../../backup/effectiveSettings.ts';
import { splitHostPort } from '../../../base/address.ts';
import { type Bytes, SECOND } from '../../../base/units.ts';
import { readConnected } from '../../../driver/clients.ts';
import { isRouterReply } from '../../../driver/command.ts';
import type { Access, Credentials } from '../../../driver/connectionString.ts';
import { describeFailure } from '../../../driver/failures.ts';
import { plainConfig, readHello, readStatus } from '../../../driver/replies.ts';
import { readOplog } from '../../../driver/statistics.ts';
import { MAX_MEMBERS } from '../../../model/kinds/mongodb.ts';
import { flattenConfig } from '../../../model/mongodb/managedKeys.ts';
import { usesX509 } from '../../../mongodb/plan/external/discovery/document.ts';
import { referenceOf } from '../../../mongodb/plan/external/discovery/report.ts';
import type {
  MemberDetails,
  SurveyedServer,
  SurveyedUser,
} from '../../../mongodb/plan/external/discovery/types.ts';
import type { WorkGroup } from '../../../system/work.ts';
import { adminCommand, closeMember, connectMember, openMember } from './access.ts';
import { sizeOf } from './sizes.ts';

const PARAMETERS = {
  tlsMode: 1,
  clusterAuthMode: 1,
  authenticationMechanisms: 1,
  featureCompatibilityVersion: 1,
};
const MAX_USERS = 1000;

/** What the new members would log in with. */
export type MemberLogins = Readonly<Record<'key' | 'certificate', Credentials | null>>;

/** The seeds, then the other members of their configuration. */
export async function surveyServers(
  work: WorkGroup,
  access: Access,
  internal: MemberLogins,
  watch: boolean,
): Promise<readonly SurveyedServer[]> {
  const surveyAll = (hosts: readonly string[]): Promise<SurveyedServer[]> =>
    Promise.all(
      [...new Set(hosts)]
        .slice(0, MAX_MEMBERS)
        .map((host) => surveyServer(work, access, host, internal, watch)),
    );
  const seeds = await surveyAll(access.seeds);
  const members = referenceOf(seeds)?.config.members.map(({ host }) => host) ?? [];
  return [...seeds, ...(await surveyAll(members.filter((host) => !access.seeds.includes(host))))];
}

async function surveyServer(
  work: WorkGroup,
  access: Access,
  host: string,
  internal: MemberLogins,
  watch: boolean,
): Promise<SurveyedServer> {
  const using = async <T>(
    login: Credentials | null,
    read: (client: MongoClient) => Promise<T>,
  ): Promise<T> => {
    const client = openMember(access, host, login);
    return connectMember(client)
      .then(read)
      .finally(() => closeMember(client));
  };
  const unknown = { kind: null, setName: null, me: null, primary: false, keyRejected: false };
  let server: SurveyedServer = { host, ...unknown, details: null, failure: null };
  try {
    const hello = await using(null, (client) => adminCommand(client, { hello: 1 }));
    const { setName, writablePrimary: primary } = readHello(hello);
    server = { ...server, kind: kindOf(hello), setName, primary, me: hello['me'] ?? null };
    if (server.kind === 'standalone')
      return { ...server, processId: String(hello['topologyVersion']?.processId) };
    if (server.kind !== 'member') return server;
    // Each login is tried in turn, so that a wrong key does not hide the other findings.
    const logins = [internal.key, internal.certificate, access.credentials].filter((login) => login !== null);
    let rejected: unknown;
    for (const login of [...logins, null]) {
      try {
        const details = await using(login, (client) =>
          readDetails(client, watch, () => sizeOf(work, access, host, login)),
        );
        const usesKey = details.options.has('security.keyFile') && !usesX509(details);
        return { ...server, details, keyRejected: server.keyRejected && usesKey };
      } catch (error) {
        if (describeFailure(error).cause !== 'credentials') throw error;
        if (login !== null && login === internal.key) server = { ...server, keyRejected: true };
        if (login !== null && login === internal.certificate)
          server = { ...server, certificateRejected: true };
        rejected ??= error;
      }
    }
    throw rejected;
  } catch (error) {
    return { ...server, failure: describeFailure(error, host) };
  }
}

function kindOf(hello: Document): SurveyedServer['kind'] {
  const { initiated, state } = readHello(hello);
  if (isRouterReply(hello)) return 'router';
  if (initiated !== true) return initiated === null ? 'standalone' : 'uninitiated';
  return state === 'ARBITER' ? 'arbiter' : 'member';
}

async function readDetails(
  client: MongoClient,
  watch: boolean,
  measure: () => Promise<Bytes | null>,
): Promise<MemberDetails> {
  const ask = (command: Document): Promise<Document> => adminCommand(client, command);
  // A member in initial sync refuses some commands, and a shard's secondary others.
  const optional = (reply: Promise<Document>): Promise<Document> => reply.catch(() => ({}));
  const build = await ask({ buildInfo: 1 });
  const { you } = await optional(ask({ whatsmyuri: 1 }));
  return {
    config: plainConfig(await ask({ replSetGetConfig: 1 })),
    peers: readStatus(await ask({ replSetGetStatus: 1 })).peers,
    options: new Map(flattenConfig((await ask({ getCmdLineOpts: 1 }))['parsed'])),
    parameters: await ask({ getParameter: 1, ...PARAMETERS }),
    version: build['version'],
    enterprise: build['modules']?.includes('enterprise') === true,
    hasWriteConcern:
      (await optional(ask({ getDefaultRWConcern: 1 })))['defaultWriteConcernSource'] === 'global',
    ...(await measure().then((size) => ({
      dataBytes: size ?? 0,
      ...(size === null && { sizeUnknown: true }),
    }))),
    settings: watch ? null : await readEffectiveSettings(client).catch(() => null),
    ...(await readOplog(client).then(
      ({ oplogSeconds }) => oplogSeconds !== null && { oplogMillis: oplogSeconds * SECOND },
      () => null,
    )),
    ...(await readConnected(client.db('admin')).then(
      (clients) => ({ clients }),
      () => null,
    )),
    ...(typeof you === 'string' && { peerAddress: splitHostPort(you).address }),
    users: await readUsers(client).catch(() => []),
  };
}

/** A user or a role. Its id is `DATABASE.NAME`. */
interface RoleHolder {
  readonly _id: string;
  readonly roles: readonly { readonly db: string; readonly role: string }[];
  readonly authenticationRestrictions?: readonly Document[];
}

const roleIds = ({ roles }: RoleHolder): readonly string[] => roles.map(({ db, role }) => `${db}.${role}`);
const hasServerAddress = ({ authenticationRestrictions = [] }: RoleHolder): boolean =>
  authenticationRestrictions.some((each) => 'serverAddress' in each);

/** The users that affect the document. Their credentials are not read. */
async function readUsers(client: MongoClient): Promise<readonly SurveyedUser[]> {
  const projection = { roles: 1, authenticationRestrictions: 1 };
  const admin = client.db('admin');
  const roles = await admin
    .collection<RoleHolder>('system.roles')
    .find({}, { projection })
    .toArray()
    .catch(() => []);
  // The set grows during the loop, until it has every role that inherits a restriction.
  const restricted = new Set(roles.filter(hasServerAddress).map(({ _id }) => _id));
  for (const id of restricted)
    for (const role of roles) if (roleIds(role).includes(id)) restricted.add(role._id);
  const found: SurveyedUser[] = [];
  const users = admin.collection<RoleHolder>('system.users');
  for await (const user of users.find({}, { projection })) {
    const restrictsServer = hasServerAddress(user) || roleIds(user).some((id) => restricted.has(id));
    if (restrictsServer || user._id.startsWith('$external.')) found.push({ name: user._id, restrictsServer });
    if (found.length === MAX_USERS) break;
  }
  return found;
}
