/** Reconciles a MongoDBUser. Its status records a user name before the user is created, so that none is left behind. */
import { equalValues } from '../../base/equal.ts';
import type { MongoDBUser } from '../../model/index.ts';
import type { ScramCredentials } from '../../model/mongodb/scram.ts';
import { type Loose, mapAt } from '../../model/schema/paths.ts';
import { scramCredentials } from '../../security/scram.ts';
import { hostnamesOf, isReached } from '../plan/automationConfig.ts';
import { clientService, serviceDomain } from '../plan/database.ts';
import { idOf, isDeleting } from '../plan/objects.ts';
import { failed, Halt, type Outcome, pending, ready } from '../plan/status.ts';
import {
  ALLOW_USERS_ANNOTATION,
  acceptsUser,
  connectionData,
  databaseOf,
  defaultSecretName,
  findUser,
  holderOf,
  identityOf,
  sameIdentity,
  withUser,
} from '../plan/users.ts';
import { connect, projectRefOf, publishedDatabase, reconnect } from './connect.ts';
import type { Scope } from './scope.ts';

export async function reconcileUser(scope: Scope): Promise<Outcome> {
  const { resource, namespace } = scope;
  const { spec } = scope.validated<MongoDBUser>();
  const { username, db, passwordSecretKeyRef: ref } = spec;
  const id = databaseOf(resource);
  const database = publishedDatabase(scope, id);
  if (!acceptsUser(database, resource)) {
    await removeUser(scope);
    return failed(
      'NamespaceNotAllowed',
      `MongoDB ${id} does not accept users from namespace ${namespace}; add it to the annotation ${ALLOW_USERS_ANNOTATION} of the MongoDB`,
    );
  }
  const holder = holderOf(spec, database, scope.related('MongoDBUser', id));
  if (holder !== undefined && idOf(holder) !== idOf(resource))
    return failed('NameConflict', `User ${username}@${db} belongs to MongoDBUser ${idOf(holder)}`);
  const password = ref && (await scope.value('Secret', namespace, ref.name, ref.key));
  const copyPassword = (await scope.context.vault?.settings())?.copyPasswords;
  const { project } = await connect(scope, database);

  let stored = await project.read();
  if (hostnamesOf(stored.config).length === 0)
    return pending('MongoDBNotReady', `MongoDB ${id} has no processes yet`);
  if (
    password === undefined &&
    !(stored.config.auth?.deploymentAuthMechanisms ?? []).includes('MONGODB-X509')
  )
    return pending(
      'MechanismMissing',
      `Users of $external need X509 in spec.security.authentication.modes of MongoDB ${id}`,
    );
  const entry = await entryOf(spec, password, mapAt(findUser(stored.config.auth?.usersWanted ?? [], spec)));
  await scope.setFinalizer(true);
  if (resource.status?.['mongodb'] !== id || !sameIdentity(identityOf(resource.status), spec)) {
    await removeUser(scope);
    await scope.saveStatus({ mongodb: id, username, db });
    stored = await project.read();
  }
  const config = withUser(stored.config, spec, entry);
  // The phase changes first, so that Updated always refers to the published entry.
  if (!equalValues(config, stored.config) && scope.resource.status?.['phase'] === 'Updated')
    await scope.saveStatus({ phase: 'Pending' });
  await scope.asLeader(project).publish(config, stored);
  Object.assign(scope.status, { project: project.name, projectId: project.id });

  const goal = await project.goal();
  const state = findUser(goal.belay?.users ?? [], spec);
  // Other changes to the project do not make a confirmed user Pending again.
  const confirmed = scope.resource.status?.['phase'] === 'Updated';
  if (!confirmed && !(project.isBelay ? state?.ready : isReached(stored.config, goal)))
    return pending('GoalStateNotReached', state?.message || `Waiting for MongoDB ${id} to apply the user`);
  // Written last, so that applications never read credentials that do not work yet.
  const secret =
    spec.connectionStringSecretName ?? defaultSecretName(database.metadata.name, resource.metadata.name, db);
  const srvHost = serviceDomain(database, clientService(database), scope.context.clusterDomain);
  await scope.writeSecret(
    secret,
    connectionData(stored.config, srvHost, spec, password, { copyPassword, caPem: goal.belay?.caPem }),
  );
  const previous = resource.status?.connectionStringSecretName ?? secret;
  if (previous !== secret) await scope.writeSecret(previous, {});
  Object.assign(scope.status, { roles: spec.roles, connectionStringSecretName: secret });
  return ready('Updated');
}

async function entryOf(
  spec: MongoDBUser['spec'],
  password: string | undefined,
  existing: Loose,
): Promise<Loose> {
  const credentials = async (
    mechanism: 'SCRAM-SHA-256' | 'SCRAM-SHA-1',
    current: unknown,
  ): Promise<unknown> =>
    password === undefined || spec.mechanisms?.includes(mechanism) === false
      ? undefined
      : scramCredentials(
          mechanism,
          spec.username,
          password,
          (current ?? undefined) as ScramCredentials | undefined,
        );
  return {
    ...existing,
    user: spec.username,
    db: spec.db,
    roles: spec.roles.map(({ name, db }) => ({ role: name, db })),
    mechanisms: spec.mechanisms ?? [],
    authenticationRestrictions: spec.authenticationRestrictions ?? [],
    customData: spec.customData,
    scramSha256Creds: await credentials('SCRAM-SHA-256', existing['scramSha256Creds']),
    scramSha1Creds: await credentials('SCRAM-SHA-1', existing['scramSha1Creds']),
  };
}

/** Drops the user that the status records, and halts until it is gone. A deleted MongoDB has no users to drop. */
export async function removeUser(scope: Scope): Promise<void> {
  const { status } = scope.resource;
  const identity = identityOf(status);
  const database = scope.get('MongoDB', status?.mongodb ?? '');
  if (
    identity === undefined ||
    database === undefined ||
    isDeleting(database) ||
    // A MongoDB that is applied again publishes its retained users before its status names the project.
    (projectRefOf(database).id === undefined && !scope.context.sessions.has(database.metadata.uid))
  )
    return;
  const project = await reconnect(scope, database);
  const stored = await project.read();
  await scope.asLeader(project).publish(withUser(stored.config, identity), stored);
  const goal = await project.goal();
  if (
    goal.belay === undefined
      ? !isReached(stored.config, goal)
      : findUser(goal.belay.users, identity) !== undefined
  )
    throw new Halt(
      pending(
        'DroppingUser',
        `Waiting for MongoDB ${idOf(database)} to drop user ${identity.username}@${identity.db}`,
      ),
    );
  await scope.saveStatus({ mongodb: undefined, username: undefined, db: undefined });
}
