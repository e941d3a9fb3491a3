import type { FastifyReply, FastifyRequest } from 'fastify';
import type { ProblemDocument } from '../../api/problem.ts';
import { asBelayError, BelayError, malformed, permanent } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { MIB } from '../../base/units.ts';

/** Other codes map to 503 if retryable, otherwise 400. */
const STATUS: Readonly<Record<string, number>> = {
  Internal: 500,
  InvariantBroken: 500,
  Invalid: 422,
  UnsupportedFeature: 422,
  Malformed: 400,
  Unauthorized: 401,
  TokenExpired: 401,
  TokenDisabled: 401,
  TokenUsed: 401,
  TokenUnknown: 401,
  Forbidden: 403,
  NotFound: 404,
  AlreadyExists: 409,
  BeingDeleted: 409,
  Conflict: 409,
  NotReady: 409,
  Refused: 409,
  OriginalRunning: 409,
  Gone: 410,
  PreconditionFailed: 412,
  TooLarge: 413,
  UnsupportedMediaType: 415,
  TooManyRequests: 429,
  StoreUnavailable: 503,
  StoreFull: 507,
};

/** Sent with 503. */
const RETRY_AFTER_SECONDS = 5;

/** An unexpected error may contain secrets, so the response has only its log id. */
export function problemDocument(failure: unknown, log: Log, id: string): ProblemDocument {
  const error = asBelayError(failure);
  const status = STATUS[error.code] ?? (error.retry === 'never' ? 400 : 503);
  const original = error.cause instanceof Error ? error.cause : error;
  if (status === 500) log.error('request failed', { id, error: original.message, stack: original.stack });
  const { code, message, fix, problems, losses } =
    status === 500 ? permanent('Internal', `unexpected failure; see the log for ${id}`) : error;
  return {
    type: 'about:blank',
    title: code,
    status,
    code,
    detail: message,
    ...(fix === undefined ? {} : { fix }),
    ...(problems.length === 0 ? {} : { errors: problems }),
    ...(losses && { losses }),
  };
}

/** Converts Fastify's request errors to BelayErrors. */
export function fromFastify(failure: unknown, bodyLimit: number): unknown {
  const code = (failure as { code?: string }).code;
  const status = (failure as { statusCode?: number }).statusCode;
  if (failure instanceof BelayError || status === undefined || status >= 500) return failure;
  if (code === 'FST_ERR_CTP_BODY_TOO_LARGE')
    return permanent('TooLarge', `the request body is larger than ${bodyLimit / MIB} MiB`);
  if (status === 415)
    return permanent(
      'UnsupportedMediaType',
      'unsupported content type',
      'send application/json or application/yaml; a patch as application/merge-patch+json',
    );
  // The parser's message may quote secrets from the body.
  return malformed(
    'the request body is not valid JSON',
    'send one JSON document, or YAML as application/yaml',
  );
}

export function sendProblem(reply: FastifyReply, request: FastifyRequest, failure: unknown, log: Log): void {
  const document = problemDocument(fromFastify(failure, request.routeOptions.bodyLimit), log, request.id);
  if (document.status === 401) void reply.header('www-authenticate', 'Bearer realm="belay"');
  if (document.status === 503) void reply.header('retry-after', String(RETRY_AFTER_SECONDS));
  void reply.status(document.status).type('application/problem+json').send(document);
}
