/** The tools that clients may call. MongoDB itself enforces the users' roles. */
import { scopeProblem } from '../../../model/kinds/dataAccess.ts';
import { type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';

const READ_TOOLS: readonly string[] = [
  'aggregate',
  'aggregate-db',
  'collection-indexes',
  'collection-schema',
  'collection-storage-size',
  'count',
  'db-stats',
  'explain',
  'find',
  'list-collections',
  'list-databases',
];
const WRITE_TOOLS: readonly string[] = [
  'create-collection',
  'create-index',
  'delete-many',
  'drop-collection',
  'drop-database',
  'drop-index',
  'insert-many',
  'rename-collection',
  'update-many',
];

/** Names and categories of the tools that reach other servers, write files or show server logs. */
export const DISABLED_TOOLS = 'atlas,atlas-local,assistant,connect,list-connections,export,mongodb-logs';

export const allowedTools = (write: boolean): readonly string[] =>
  write ? [...READ_TOOLS, ...WRITE_TOOLS] : READ_TOOLS;

/** Why the call is refused, or null. */
export function toolRefusal(params: Loose, write: boolean): string | null {
  const tool = textAt(params, 'name') ?? '';
  if (!allowedTools(write).includes(tool))
    return WRITE_TOOLS.includes(tool) ? 'this endpoint is read-only' : 'this tool is not available';
  // readAnyDatabase covers admin, where PBM keeps the credentials of the backup storage.
  const problem = tool === 'list-databases' ? null : scopeProblem(mapAt(params, 'arguments')['database']);
  return problem === null ? null : `database ${problem}`;
}
