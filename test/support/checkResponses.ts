/** A setup file: a test of the server fails if it causes a response that openapi.json does not describe. */
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { FastifyInstance } from 'fastify';
import { afterAll, afterEach, expect } from 'vitest';
import type { SentResponse } from './responseSchemas.ts';

const sent: SentResponse[] = [];

function watch(message: unknown): void {
  const { fastify } = message as { fastify: FastifyInstance };
  fastify.addHook('onSend', ({ method, routeOptions: { url = '' } }, reply, payload, done) => {
    const [type = ''] = String(reply.getHeader('content-type') ?? '').split(';');
    // The operator has servers too.
    if (fastify.hasRoute({ method: 'GET', url: '/openapi.json' }))
      sent.push({ method, path: url.replace(/:(\w+)/g, '{$1}'), status: reply.statusCode, type, payload });
    done();
  });
}

// The tests of clients may store incomplete objects.
if (expect.getState().testPath?.includes('/src/server/')) subscribe('fastify.initialization', watch);
afterAll(() => void unsubscribe('fastify.initialization', watch));
afterEach(async () => {
  if (sent.length === 0) return;
  const { responseProblems } = await import('./responseSchemas.ts');
  const problems = new Set(sent.splice(0).flatMap(responseProblems));
  expect([...problems], 'correct the handler, or change src/api and run npm run generate').toEqual([]);
}, 60_000);
