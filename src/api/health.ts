/** The state of the control plane itself, and metrics. */

import { z } from 'zod';
import { routes, textParameter } from './route.ts';
import { flag, integer, json, named, object, text } from './schema.ts';

/** The response needs no token, so it has only codes and counts. */
const readiness = named('Readiness', {
  status: z.enum(['ok', 'not ready']),
  store: text.describe('ok, or the code of the error with which reads or heartbeats fail.'),
  agents: z.enum(['ok', 'Isolated']),
  rolledBack: flag.describe('Reconciliation waits for belay state adopt. The API stays ready.'),
  leases: integer,
  controlPlanes: integer,
});
export type Readiness = Omit<z.output<typeof readiness>, 'status'>;

const openApi = z.looseObject({ openapi: text, info: z.looseObject({ version: text }), paths: json });
export type OpenApi = z.output<typeof openApi>;

export const HEALTH = routes('process', {
  health: {
    route: 'GET /healthz',
    summary: 'Liveness check',
    role: 'anyone',
    responses: { 200: ['Alive', object({ status: text })] },
  },
  ready: {
    route: 'GET /readyz',
    summary: 'Readiness check',
    role: 'anyone',
    query: { exclude: textParameter('`agents`: be ready even while isolated from the agents') },
    responses: { 200: ['Ready', readiness], 503: ['Not ready', readiness] },
  },
  metrics: {
    route: 'GET /metrics',
    summary: 'Prometheus metrics',
    role: 'anyone',
    responses: { 200: ['Metrics'] },
  },
  databaseMetrics: {
    route: 'GET metrics',
    summary: "Prometheus metrics of the databases in the caller's namespaces",
    role: 'viewer',
    scope: 'handler',
    tag: 'monitoring',
    acceptsMetricsToken: true,
    responses: { 200: ['Metrics'] },
  },
  openApi: {
    route: 'GET /openapi.json',
    summary: 'OpenAPI document',
    role: 'anyone',
    responses: { 200: ['OpenAPI 3.1', openApi] },
  },
});
