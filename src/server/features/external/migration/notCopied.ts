/** Lists the data and settings of a source that a migration does not copy. */

import type { Finding, InspectionReport } from '../../../../api/external.ts';
import { warning } from '../../../../base/findings.ts';
import { formatCount, formatList } from '../../../../base/units.ts';
import { isApplicationDatabase } from '../../../../collections/namespace.ts';
import { isAtlasInternal } from '../../../../migration/catalog/databases.ts';
import type { Role } from '../../../../migration/source/privileges.ts';
import { MAX_ACCOUNTS, type SourceSurvey } from '../../../../migration/source/survey.ts';
import { warnings } from '../../../../mongodb/plan/external/discovery/types.ts';
import { type Documents, shardsOf, type Target } from './documents.ts';
import { grant } from './findings.ts';

const READ_USERS: Role = { role: 'backup', db: 'admin' };

function usersNotCopied(
  survey: SourceSurvey,
  { users, undeclaredUsers, declaresRoles }: Documents,
): readonly Finding[] {
  const { accounts, roles } = survey;
  if (accounts === null)
    return [
      warning(
        'Users',
        'users and roles, which this login cannot list',
        `declare them as MongoDBUsers and in spec.security.roles; to have them printed, ${grant(survey, [READ_USERS])}`,
      ),
    ];
  const roleNames = (roles ?? []).map(({ role, db }) => `${role}@${db}`);
  return warnings([
    [
      accounts.length === 0,
      'Users',
      'users, because the source has none; the target requires a login',
      'declare a MongoDBUser for each application',
    ],
    [
      users.length > 0,
      'Passwords',
      `the passwords of ${formatCount(users.length, 'user')}; the documents declare these users with new ones`,
      'delete the MongoDBUsers that you do not need; to keep a password, set spec.passwordSecretKeyRef',
    ],
    [
      undeclaredUsers.length > 0,
      'Users',
      `the users ${formatList(undeclaredUsers)}`,
      'declare those that you need as MongoDBUsers',
    ],
    [
      accounts.length >= MAX_ACCOUNTS,
      'Users',
      `any users after the first ${MAX_ACCOUNTS}`,
      'declare them as MongoDBUsers',
    ],
    [
      !declaresRoles && roleNames.length > 0,
      'Roles',
      `the roles ${formatList(roleNames)}`,
      'declare them in spec.security.roles',
    ],
  ]);
}

export function notCopied(
  target: Target,
  survey: SourceSurvey,
  documents: Documents,
): InspectionReport['notCopied'] {
  const { searchable, sharding, adminCollections } = survey;
  const copied = new Set(survey.databases);
  const leftOut = (survey.allDatabases ?? []).filter((db) => isApplicationDatabase(db) && !copied.has(db));
  const [internal, excluded] = [
    leftOut.filter(isAtlasInternal),
    leftOut.filter((db) => !isAtlasInternal(db)),
  ];
  const others = warnings([
    [
      internal.length > 0,
      'InternalDatabases',
      `Atlas's own databases: ${formatList(internal)}`,
      'none is needed; to copy one, name it with --include',
    ],
    [
      excluded.length > 0,
      'Databases',
      `the databases that you left out: ${formatList(excluded)}`,
      'keep the source for them, or migrate them separately',
    ],
    [
      adminCollections.length > 0,
      'AdminCollections',
      `the collections ${formatList(adminCollections)}`,
      'if an application uses one, for example as its key vault, move it to another database first',
    ],
    [
      searchable?.length !== 0,
      'SearchIndexes',
      searchable === null
        ? 'any search and vector search indexes'
        : `the search indexes of ${formatList(searchable)}`,
      'replace queries with $search or $vectorSearch, because Belay runs no search service',
    ],
    [
      (sharding?.databases.length ?? 0) > 0 && shardsOf(target, survey) === 0,
      'ShardKeys',
      `the shard keys in ${formatList(sharding?.databases ?? [])}, because the target is a replica set`,
      'none is needed; their indexes are copied',
    ],
    [
      (sharding?.zoned.length ?? 0) > 0,
      'Zones',
      `the zones of ${formatList(sharding?.zoned ?? [])}`,
      'on a sharded target, define them again with sh.addShardToZone() and sh.updateZoneKeyRange()',
    ],
    [
      true,
      'Settings',
      'server options and parameters, default read and write concerns, and profiler data',
      'set those that you need in spec.additionalMongodConfig, or after the cutover',
    ],
    [
      survey.topology !== 'Standalone',
      'History',
      "the oplog, so change streams cannot resume with the source's tokens",
      'let the consumers catch up before the cutover, and start them without a token afterwards',
    ],
  ]);
  return [...usersNotCopied(survey, documents), ...others].map(({ code, message, fix }) => ({
    code,
    message,
    fix,
  }));
}
