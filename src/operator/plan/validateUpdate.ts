/** Refuses at admission what the server would refuse for the database that exists. */

import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import {
  isDnsName,
  type MongoDBSpec,
  seriesOf,
  upgradePath,
  upgradeStep,
  validateChange,
} from '../../model/index.ts';
import { adoptionChangeProblems } from '../../model/kinds/adoption.ts';
import { recoversOwnData } from '../../model/kinds/dataSource.ts';
import { migrationChange } from '../../model/kinds/migration.ts';
import { allowsShardRemoval, REMOVAL_NOT_ALLOWED } from '../../model/kinds/shards.ts';
import { mapAt, textAt } from '../../model/schema/paths.ts';
import { type Database, describeDatabase, hostnameOf } from './database.ts';
import { type KubeObject, range } from './objects.ts';
import type { Resource } from './shapes.ts';
import { check, type Server } from './validate.ts';

const FCV = 'spec.featureCompatibilityVersion';

/**
 * Changes are judged only against a spec that is known to be in effect, so that a refused or stuck one can be reverted.
 * `hasData` says whether StatefulSets or claims of this name exist.
 */
export function updateProblems(
  database: Database,
  previous: KubeObject | undefined,
  { server, hasData }: { readonly server: Server; readonly hasData: boolean },
): readonly Problem[] {
  const tooLong = hostnameProblems(database);
  if (tooLong.length > 0) return tooLong;
  const unprotected = protectionProblems(database.resource, previous, { server, hasData });
  if (unprotected.length > 0) return unprotected;
  const before = previous && runningDatabase(previous, server);
  if (server === 'opsManager')
    return before === undefined ? [] : shardProblems(before, database, 'removing shards is not supported');
  if (before === undefined)
    return [...pendingProblems(database, previous), ...(hasData ? [] : creationProblems(database))];
  return [
    ...(allowsShardRemoval(database.model) ? [] : shardProblems(before, database, REMOVAL_NOT_ALLOWED)),
    ...versionProblems(before, database),
    ...fixedFieldProblems(before, database),
    ...sharedProblems(before, database),
  ];
}

/** Refuses a protection that would not take effect, unless the database may already run without it. */
function protectionProblems(
  resource: Resource,
  previous: KubeObject | undefined,
  { server, hasData }: { readonly server: Server; readonly hasData: boolean },
): readonly Problem[] {
  if (previous === undefined && hasData) return [];
  const before = previous && check(previous, undefined, server).unprotected;
  const { unprotected = [] } = check(resource, undefined, server);
  return unprotected.filter(({ path }) => !before?.some((other) => other.path === path));
}

/** An adoption or a migration is Pending for hours, and these fields are fixed as soon as the control plane has accepted them. */
function pendingProblems({ spec }: Database, previous: KubeObject | undefined): readonly Problem[] {
  const { phase, projectId, observedGeneration } = previous?.status ?? {};
  if (previous === undefined || projectId === undefined) return [];
  if (phase !== 'Pending' || observedGeneration !== previous.metadata.generation) return [];
  return [...adoptionChangeProblems(previous, spec), ...migrationChange(previous, spec).problems].filter(
    ({ path }) => /^spec\.(adoption|replicaSetName|migration)/.test(path),
  );
}

function hostnameProblems({ groups, spec }: Database): readonly Problem[] {
  const hostname = groups.map((group) => hostnameOf(group, group.size - 1)).find((name) => !isDnsName(name));
  const path = spec.externalAccess?.externalDomain
    ? 'spec.externalAccess.externalDomain'
    : 'spec.clusterDomain';
  return hostname === undefined ? [] : [{ path, message: `is too long for the hostname ${hostname}` }];
}

function runningDatabase(resource: Resource, server: Server): Database | undefined {
  const { status, metadata } = resource;
  // A database that has since lost a member still runs that spec.
  const observed = status?.phase === 'Running' ? status?.observedGeneration : undefined;
  if ((observed ?? status?.runningGeneration) !== metadata.generation) return undefined;
  const { object } = check(resource, undefined, server);
  return object?.kind === 'MongoDB' ? describeDatabase(resource, object.spec, '') : undefined;
}

/** The feature compatibility version that the resource names, if it is not that of its version. */
function olderFcv({ spec: { version, featureCompatibilityVersion: fcv } }: Database): string | undefined {
  return fcv === 'AlwaysMatchVersion' || fcv === seriesOf(version) ? undefined : fcv;
}

function creationProblems(database: Database): readonly Problem[] {
  const [fcv, series] = [olderFcv(database), seriesOf(database.spec.version)];
  const message = `a new database starts with the feature compatibility version of its release; set it to ${series}, or remove it`;
  const { namespace } = database.resource.metadata;
  const isForeign = (database.model.dataSource?.namespace ?? namespace) !== namespace;
  return [
    ...(fcv === undefined ? [] : [{ path: FCV, message }]),
    ...(isForeign
      ? [
          {
            path: 'spec.dataSource.namespace',
            message: 'must be the namespace of the MongoDB, or be omitted',
          },
        ]
      : []),
  ];
}

const shardCount = ({ model }: Database): number => (model.type === 'ShardedCluster' ? model.shardCount : 0);

function shardProblems(before: Database, after: Database, why: string): readonly Problem[] {
  const [from, to] = [shardCount(before), shardCount(after)];
  const message = `cannot shrink from ${from} to ${to}: ${why}`;
  return to > 0 && to < from ? [{ path: 'spec.shardCount', message }] : [];
}

function versionProblems(before: Database, after: Database): readonly Problem[] {
  const [from = '', to = ''] = [before, after].map(({ spec }) => seriesOf(spec.version));
  const actual = before.resource.status?.featureCompatibilityVersion;
  const refuse = (path: string, message: string): readonly Problem[] => [{ path, message }];
  const step = upgradeStep(from, to);
  if (step === 'down')
    return refuse(
      'spec.version',
      `cannot downgrade from ${from} to ${to}; create a MongoDB with spec.dataSource from a backup taken before the upgrade`,
    );
  if (step === 'skip')
    return refuse(
      'spec.version',
      `cannot upgrade from ${from} to ${to} in one step; upgrade to ${upgradePath(from, to)[0]} first, then raise ${FCV}`,
    );
  if (actual === undefined) return [];
  if (step === 'next' && actual !== from)
    return refuse(
      'spec.version',
      `cannot upgrade to ${to} while the feature compatibility version is ${actual}; first set ${FCV} to ${from}`,
    );
  return (olderFcv(after) ?? actual) === actual ? [] : refuse(FCV, `cannot be lowered; it is ${actual}`);
}

function fixedFieldProblems(before: Database, after: Database): readonly Problem[] {
  const problems: Problem[] = [];
  if (before.port !== after.port)
    problems.push({
      path:
        after.spec.port === undefined && before.spec.port === undefined
          ? 'spec.additionalMongodConfig.net.port'
          : 'spec.port',
      message: `cannot be changed once created (currently ${before.port})`,
    });
  const isFixed = after.spec.dataSource !== undefined && !recoversOwnData(after.spec);
  const backup = textAt(before.resource.status, 'dataSource', 'backup');
  if (isFixed && !equalValues(before.spec.dataSource, after.spec.dataSource))
    problems.push({
      path: 'spec.dataSource',
      message: `cannot be added or changed once created; to replace the data, create a Restore${backup === undefined ? '' : ` with backup: ${backup}, and the time that you want`}`,
    });
  return problems;
}

/** The rules of belay.dev/v1 for the options, the members and TLS. Every member of a running database has data. */
function sharedProblems(before: Database, after: Database): readonly Problem[] {
  const { name } = after;
  const members = [
    { role: 'replica' },
    { role: 'config' },
    ...range(shardCount(before)).map((index) => ({ role: 'shard', replicaSet: `${name}-s${index}` })),
  ];
  // The rules above, and those of the StatefulSets, cover these fields.
  const { version, storage, persistent, dataSource } = after.model;
  const count = Math.min(shardCount(before), shardCount(after));
  const spec = {
    ...before.model,
    version,
    storage,
    persistent,
    dataSource,
    ...(count > 0 && { shardCount: count }),
  };
  const document = (model: Partial<MongoDBSpec> | typeof spec) => ({
    kind: 'MongoDB',
    metadata: { name },
    spec: model,
  });
  if (before.model.type !== after.model.type) return [];
  const { adoption, migration } = mapAt(before.resource.status);
  const status = { phase: 'Ready', members, adoption, migration };
  return validateChange({ ...document(spec), status }, document(after.model)).problems;
}
