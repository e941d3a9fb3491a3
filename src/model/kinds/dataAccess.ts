import type { Problem } from '../../base/error.ts';
import { type Loose, listAt } from '../schema/paths.ts';
import { isDatabaseName } from './roleRules.ts';

/** The users of the MCP server, in `admin`. */
export const MCP_READER = 'belayMcpRead';
export const MCP_WRITER = 'belayMcpReadWrite';

/** Null for an application database. */
export function scopeProblem(name: unknown): string | null {
  if (typeof name !== 'string' || name === '' || !isDatabaseName(name) || name.includes('*'))
    return 'must be the name of one database, without wildcards';
  return /^(admin|local|config)$/i.test(name) ? `${name} is a system database and cannot be included` : null;
}

export const dataAccessProblems = (spec: Loose): readonly Problem[] =>
  listAt(spec, 'dataAccess', 'databases').flatMap((name, index) => {
    // The schema reports other types and empty names.
    const message = typeof name === 'string' && name !== '' ? scopeProblem(name) : null;
    return message === null ? [] : [{ path: `spec.dataAccess.databases[${index}]`, message }];
  });
