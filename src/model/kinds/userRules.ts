import type { Problem } from '../../base/error.ts';
import { type Loose, listAt, mapAt, textAt } from '../schema/paths.ts';
import { MCP_READER, MCP_WRITER } from './dataAccess.ts';
import { checkRestrictions, isDatabaseName } from './roleRules.ts';
import { EXTERNAL_DB, SYSTEM_USERNAMES } from './user.ts';

/** Rules about several fields of a MongoDBUser. */
export function userRules(document: Loose): { problems: Problem[]; warnings: Problem[] } {
  const problems: Problem[] = [];
  const warnings: Problem[] = [];
  const spec = mapAt(document, 'spec');
  const username = textAt(spec, 'username') ?? '';
  const db = textAt(spec, 'db') ?? 'admin';
  const reserved: readonly string[] = [...SYSTEM_USERNAMES, MCP_READER, MCP_WRITER];
  if ((db === 'admin' && reserved.includes(username)) || username === '__system') {
    problems.push({
      path: 'spec.username',
      message: `${username} is reserved for a Belay system user; choose another name`,
    });
  }
  if (username !== username.trim())
    problems.push({ path: 'spec.username', message: 'must not begin or end with a space' });
  if (username.includes('\0'))
    problems.push({ path: 'spec.username', message: 'must not contain a NUL character' });
  if (/\p{Surrogate}/u.test(username))
    problems.push({ path: 'spec.username', message: 'must be valid Unicode' });
  if (!isDatabaseName(db) && db !== EXTERNAL_DB) {
    problems.push({ path: 'spec.db', message: `must be the name of a database, or ${EXTERNAL_DB}` });
  }
  for (const field of ['passwordSecretKeyRef', 'scramSecretKeyRef', 'mechanisms']) {
    if (db !== EXTERNAL_DB || spec[field] === undefined) continue;
    const message = `users of ${EXTERNAL_DB} authenticate with a certificate and have no password; remove this field`;
    problems.push({ path: `spec.${field}`, message });
  }
  if (db === 'local')
    problems.push({
      path: 'spec.db',
      message: 'users cannot be created in the local database, which is not replicated',
    });
  problems.push(...scramConflicts(spec));
  checkRoles(spec, problems, warnings);
  checkRestrictions(spec, 'spec', problems);
  return { problems, warnings };
}

function scramConflicts(spec: Loose): readonly Problem[] {
  const name = textAt(spec, 'scramSecretKeyRef', 'name');
  if (name === undefined) return [];
  if (name === spec['connectionStringSecretName'])
    return [
      { path: 'spec.connectionStringSecretName', message: 'must differ from spec.scramSecretKeyRef.name' },
    ];
  return ['passwordSecretKeyRef', 'mechanisms']
    .filter((field) => spec[field] !== undefined)
    .map((field) => ({ path: `spec.${field}`, message: 'cannot be combined with spec.scramSecretKeyRef' }));
}

function checkRoles(spec: Loose, problems: Problem[], warnings: Problem[]): void {
  const roles = listAt(spec, 'roles');
  const seen = new Set<string>();
  for (const [index, role] of roles.entries()) {
    const path = `spec.roles[${index}]`;
    const id = `${textAt(role, 'name')}@${textAt(role, 'db')}`;
    if (textAt(role, 'name') === '__system') {
      problems.push({
        path: `${path}.name`,
        message: '__system is an internal role and cannot be granted',
      });
    }
    if (!isDatabaseName(textAt(role, 'db') ?? '')) {
      const message = 'must be the name of a database: at most 63 bytes, without spaces or any of / \\ . " $';
      problems.push({ path: `${path}.db`, message });
    }
    if (seen.has(id)) problems.push({ path, message: `${id} is listed twice` });
    seen.add(id);
  }
  if (roles.length === 0)
    warnings.push({ path: 'spec.roles', message: 'a user without roles has no privileges' });
}
