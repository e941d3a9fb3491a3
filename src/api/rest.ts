import type { SESSIONS, TOKENS } from './access.ts';
import type { AUDIT } from './audit.ts';
import type { BACKUP_REPORT } from './backupReport.ts';
import type { BACKUPS, LATEST_WRITES } from './backups.ts';
import type { CERTIFICATES } from './certificates.ts';
import type { CONNECTIONS } from './connections.ts';
import type { EXTERNAL } from './external.ts';
import type { FLEET } from './fleet.ts';
import type { HEALTH } from './health.ts';
import type { HISTORY } from './history.ts';
import type { INCIDENTS } from './incidents.ts';
import type { LOCK_OUT } from './lockOut.ts';
import type { MAINTENANCE } from './maintenance.ts';
import type { mcpTransport } from './mcp.ts';
import type { NOTIFICATIONS } from './notifications.ts';
import type { OPERATIONS } from './operations.ts';
import type { OPLOG_SEARCH } from './oplogSearch.ts';
import type { PODS } from './pods.ts';
import type { PRODUCTION } from './production.ts';
import type { API_KEYS } from './projects.ts';
import type { QUERIES } from './queries.ts';
import type { RECOVERY } from './recovery.ts';
import type { KindRoutes, RESOURCES } from './resources.ts';
import type { SECRETS } from './secrets.ts';
import type { SITES } from './sites.ts';
import type { STATE } from './state.ts';

export type Values<Table> = Table extends unknown ? Table[keyof Table] : never;

/** Every route of the REST API. */
export type RestRoute = Values<
  | typeof TOKENS
  | typeof LOCK_OUT
  | typeof SESSIONS
  | typeof AUDIT
  | typeof BACKUPS
  | typeof LATEST_WRITES
  | typeof CERTIFICATES
  | typeof CONNECTIONS
  | typeof EXTERNAL
  | typeof FLEET
  | typeof HEALTH
  | typeof INCIDENTS
  | typeof HISTORY
  | typeof MAINTENANCE
  | typeof NOTIFICATIONS
  | typeof OPERATIONS
  | typeof OPLOG_SEARCH
  | typeof BACKUP_REPORT
  | typeof PODS
  | typeof API_KEYS
  | typeof QUERIES
  | typeof RECOVERY
  | typeof RESOURCES
  | typeof SECRETS
  | typeof PRODUCTION
  | typeof SITES
  | typeof STATE
  | ReturnType<typeof mcpTransport>
  | KindRoutes
>;
