/** Errors in Ops Manager's format. */

import { STATUS_CODES } from 'node:http';
import type { z } from 'zod';
import type { ProblemDocument } from '../../../api/problem.ts';
import type { Problem } from '../../../base/error.ts';
import type { Loss } from '../../../base/lossKinds.ts';
import { problemsFromIssues } from '../../../model/index.ts';
import { type Loose, withoutNulls } from '../../../model/schema/paths.ts';

export class ApiError extends Error {
  readonly status: number;
  readonly errorCode: string;
  readonly problems: readonly Problem[];
  readonly losses: readonly Loss[];

  /** Clients show only the detail, so it repeats the problems. */
  constructor(
    status: number,
    errorCode: string,
    detail: string,
    problems: readonly Problem[] = [],
    losses: readonly Loss[] = [],
  ) {
    super(problems.length === 0 ? detail : `${detail}: ${problems.map(problemText).join('; ')}`);
    this.status = status;
    this.errorCode = errorCode;
    this.problems = problems;
    this.losses = losses;
  }
}

export const problemText = ({ path, message }: Problem): string =>
  path === '' ? message : `${path}: ${message}`;

export const invalidRequest = (problems: readonly Problem[]): ApiError =>
  new ApiError(400, 'INVALID_ATTRIBUTE', 'invalid request', problems);

export const invalidConfig = (problems: readonly Problem[], losses?: readonly Loss[]): ApiError =>
  new ApiError(400, 'INVALID_AUTOMATION_CONFIG', 'invalid automation config', problems, losses);

export const notFound = (what: string, errorCode = 'RESOURCE_NOT_FOUND'): ApiError =>
  new ApiError(404, errorCode, `${what} does not exist`);

/** Go clients send null for unset fields. */
export function parse<T>(schema: z.ZodType<T>, input: unknown, toError = invalidRequest): T {
  const value = withoutNulls(input);
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  throw toError(problemsFromIssues(parsed.error.issues, value, { namesAt: () => [] }));
}

const ERROR_CODES: Readonly<Record<string, string>> = {
  Internal: 'UNEXPECTED_ERROR',
  Invalid: 'INVALID_ATTRIBUTE',
  Malformed: 'INVALID_JSON',
  NotFound: 'RESOURCE_NOT_FOUND',
};

export const fromProblem = ({ status, code, detail, fix, errors, losses }: ProblemDocument): ApiError =>
  new ApiError(
    status === 422 ? 400 : status,
    ERROR_CODES[code] ?? code.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase(),
    fix === undefined ? detail : `${detail}; ${fix}`,
    errors,
    losses,
  );

export const errorBody = ({ status, errorCode, message, problems, losses }: ApiError): Loose => ({
  error: status,
  reason: STATUS_CODES[status],
  errorCode,
  detail: message,
  parameters: problems.map(({ path }) => path),
  ...(losses.length > 0 && { losses }),
  ...(problems.length > 0 && {
    badRequestDetail: { fields: problems.map((p) => ({ field: p.path, description: p.message })) },
  }),
});
