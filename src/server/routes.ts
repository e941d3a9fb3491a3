/** The list of everything that the control plane serves over HTTP. */

import type { FastifyInstance } from 'fastify';
import { serveConsole } from './console.ts';
import { tokenRoutes } from './features/access/routes.ts';
import { sessionRoutes } from './features/access/sessionRoutes.ts';
import { auditRoutes } from './features/audit/routes.ts';
import { backupRoutes } from './features/backups/routes.ts';
import { caRoutes } from './features/certificates/routes.ts';
import { connectionRoutes } from './features/connections/routes.ts';
import { evidenceRoutes } from './features/evidence/routes.ts';
import { externalRoutes } from './features/external/routes.ts';
import { fleetRoutes } from './features/fleet/routes.ts';
import { healthRoutes } from './features/health/routes.ts';
import { historyRoutes } from './features/history/routes.ts';
import { incidentRoutes } from './features/incidents/routes.ts';
import { lockOutRoutes } from './features/lockOut/routes.ts';
import { maintenanceRoutes } from './features/maintenance/routes.ts';
import { mcpRoutes } from './features/mcp/routes.ts';
import { McpSessions } from './features/mcp/sessions.ts';
import { notificationRoutes } from './features/notifications/routes.ts';
import { operationRoutes } from './features/operations/routes.ts';
import type { ServerDeps } from './features/pods/pods.ts';
import { podRoutes } from './features/pods/routes.ts';
import { productionRoutes } from './features/production/routes.ts';
import { apiKeyRoutes } from './features/projects/routes.ts';
import { queryRoutes } from './features/queries/routes.ts';
import { recoveryRoutes } from './features/recovery/routes.ts';
import { resourceRoutes } from './features/resources/routes.ts';
import { secretRoutes } from './features/secrets/routes.ts';
import { siteRoutes } from './features/sites/routes.ts';
import { stateRoutes } from './features/state/routes.ts';
import { createApp, type ServerFactory } from './http/app.ts';
import { openApiDocument } from './http/openapi.ts';
import { addRoute, type Endpoint } from './http/route.ts';
import { addOpsManagerApi, normalizeUrl } from './opsmanager/api.ts';

export function apiRoutes(
  deps: ServerDeps,
  caPem: () => string,
  mcp = new McpSessions(deps),
): readonly Endpoint[] {
  const routes: readonly Endpoint[] = [
    ...healthRoutes(deps, () => openApiDocument(routes, deps.version)),
    ...caRoutes(deps, caPem),
    ...mcpRoutes(deps, mcp),
    ...tokenRoutes(deps),
    ...sessionRoutes(deps),
    ...lockOutRoutes(deps),
    ...auditRoutes(deps),
    ...secretRoutes(deps),
    ...connectionRoutes(deps),
    ...podRoutes(deps),
    ...apiKeyRoutes(deps),
    ...maintenanceRoutes(deps),
    ...queryRoutes(deps),
    ...historyRoutes(deps),
    ...fleetRoutes(deps),
    ...externalRoutes(deps),
    ...notificationRoutes(deps),
    ...incidentRoutes(deps),
    ...productionRoutes(deps),
    ...siteRoutes(deps),
    ...stateRoutes(deps),
    ...operationRoutes(deps),
    ...backupRoutes(deps),
    ...evidenceRoutes(deps),
    ...recoveryRoutes(deps),
    ...resourceRoutes(deps),
  ];
  return routes;
}

/** The app, not yet listening. `caPem` is handed to clients that connect. */
export function buildApi(
  deps: ServerDeps,
  caPem: () => string,
  serverFactory: ServerFactory | null = null,
): FastifyInstance {
  const app = createApp(deps, normalizeUrl, serverFactory);
  const mcp = new McpSessions(deps);
  app.addHook('onClose', () => mcp.close());
  for (const route of apiRoutes(deps, caPem, mcp)) addRoute(app, deps, route);
  addOpsManagerApi(app, deps);
  serveConsole(app);
  return app;
}
