/** Request body parsers. Every route gets the same strict decoding and the same input limits. */
import type { FastifyInstance, FastifyRequest } from 'fastify';
import { BelayError, type Problem, permanent } from '../../base/error.ts';
import { decodeText } from '../../model/input/encoding.ts';
import { structureProblem } from '../../model/input/limits.ts';
import type { SourceProblem } from '../../model/input/yaml.ts';
import { parseYamlBody } from './yamlBody.ts';

/** Replaces Fastify's parsers with those for JSON, JSON merge patch and YAML. */
export function addBodyParsers(app: FastifyInstance): void {
  const add = (types: string[], parse: (text: string, request: FastifyRequest) => Promise<unknown>): void => {
    // Unknown paths are not authenticated, so their bodies are not parsed. Some clients declare a type for an empty DELETE.
    app.addContentTypeParser(types, { parseAs: 'buffer' }, async (request: FastifyRequest, body: Buffer) =>
      request.is404 || (request.method === 'DELETE' && body.length === 0)
        ? undefined
        : parse(decode(body), request),
    );
  };
  const parseJson = app.getDefaultJsonParser('error', 'error');
  app.removeAllContentTypeParsers();
  add(['application/json', 'application/merge-patch+json'], async (text, request) => {
    const value = await new Promise((resolve, reject) => {
      void parseJson(request, text, (error, parsed) => (error === null ? resolve(parsed) : reject(error)));
    });
    const problem = structureProblem(value);
    if (problem !== undefined) throw malformed('the request body exceeds an input limit', [problem]);
    return value;
  });
  add(['application/yaml', 'application/x-yaml', 'text/yaml'], singleDocument);
}

function decode(body: Buffer): string {
  const text = decodeText(body);
  if (text.ok) return text.value;
  throw malformed('the request body cannot be decoded', [located(text.error)]);
}

async function singleDocument(text: string): Promise<unknown> {
  const { values, problems } = await parseYamlBody(text);
  if (problems.length > 0) throw malformed('the request body cannot be read as YAML', problems.map(located));
  if (values.length === 1) return values[0];
  throw permanent(
    'Malformed',
    `the request body has ${values.length} documents`,
    'send one document per request, or use belay apply -f for a whole file',
  );
}

const located = ({ position, message }: Pick<SourceProblem, 'position' | 'message'>): Problem => ({
  path: `${position.line}:${position.column}`,
  message,
});

const malformed = (message: string, problems: readonly Problem[]): BelayError =>
  new BelayError('Malformed', message, { retry: 'never', problems });
