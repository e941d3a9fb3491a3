import { Readable } from 'node:stream';
import { HEALTH, type OpenApi } from '../../../api/health.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';

const PROMETHEUS = 'text/plain; version=0.0.4';

export function healthRoutes(deps: ApiDeps, describe: () => OpenApi): readonly Endpoint[] {
  let document: OpenApi | undefined;
  return implement(HEALTH, {
    health: () => ({ status: 'ok' }),
    ready: async ({ reply, query }) => {
      const readiness = await deps.readiness();
      const ready = readiness.store === 'ok' && (readiness.agents === 'ok' || query('exclude') === 'agents');
      if (!ready) reply.status(503);
      return { status: ready ? 'ok' : 'not ready', ...readiness };
    },
    metrics: async ({ reply }) => reply.type(PROMETHEUS).send(await deps.metrics()),
    databaseMetrics: ({ identity, reply }) => {
      const chunks = deps.databaseMetrics(namespacesWith(identity, 'viewer') ?? null);
      return reply.type(PROMETHEUS).send(Readable.from(chunks, { objectMode: false }));
    },
    openApi: () => {
      document ??= describe();
      return document;
    },
  });
}
