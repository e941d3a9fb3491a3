/** Encodings, YAML features and input limits, through the CLI and the REST API. */
import { truncateSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  belay,
  type CliRig,
  makeCli,
  ORDERS_YAML,
  type Ran,
  USER_YAML,
} from '../../../../test/support/cli/rig.ts';
import { INPUT_LIMITS, OVER_LIMIT } from '../../../model/input/limits.ts';
import { parseDocuments } from '../../../model/input/yaml.ts';
import { apiRoutes } from '../../../server/routes.ts';

const SLOW = { timeout: 120_000 };
let cli: CliRig;
beforeAll(async () => {
  cli = await makeCli();
}, SLOW.timeout);
afterAll(() => cli.close());

const convert = (input: string | Buffer): Promise<Ran> =>
  belay(['convert', '-f', '-'], { stdin: [Buffer.from(input)] });
const send = (
  payload: string | Buffer,
  type: string,
  url = '/api/v1/apply?dryRun=validate',
  method = 'POST',
) =>
  cli.api.app.inject({
    method: method as 'POST',
    url,
    payload,
    headers: { authorization: `Bearer ${cli.api.token.admin}`, 'content-type': type },
  });
const parsed = (text: string): unknown => parseDocuments(text, 'a').documents[0]?.value;
const repeat = (count: number, item: (index: number) => string, separator = '\n'): string =>
  Array.from({ length: count }, (_, index) => item(index)).join(separator);

const USER = `# A user\n${USER_YAML.replace('username: app', 'username: müller')}`;
const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

test.each([
  ['UTF-8 with a BOM', `\ufeff${USER}`],
  ['UTF-16LE with a BOM and CRLF', utf16(`\ufeff${USER.replaceAll('\n', '\r\n')}`)],
  ['UTF-16BE with a BOM', utf16(`\ufeff${USER}`).swap16()],
  ['CR line ends', USER.replaceAll('\n', '\r')],
])('reads %s', SLOW, async (_, input) => {
  expect((await convert(input)).out).toContain('username: müller');
  expect((await send(input, 'application/yaml')).json().objects[0].spec.username).toBe('müller');
});

test.each([
  ['Windows-1252', Buffer.from(USER, 'latin1'), '7:14', 'not valid UTF-8'],
  ['truncated UTF-8', Buffer.from('a: 1\nb: €').subarray(0, -1), '2:4', 'not valid UTF-8'],
  ['text that another program failed to decode', 'a: m\ufffdller', '1:5', 'not valid UTF-8'],
  ['UTF-16LE without a BOM', utf16(USER), '1:2', 'UTF-16 with a byte order mark'],
  ['UTF-16BE without a BOM', utf16(USER).swap16(), '1:1', 'UTF-16 with a byte order mark'],
  ['a lone surrogate', utf16('\ufeffa: 1\nb: \ud800x'), '2:4', 'save it as UTF-8'],
  ['UTF-32', Buffer.from([0xff, 0xfe, 0, 0, 97, 0, 0, 0]), '1:1', 'save it as UTF-8'],
  ['a no-break space after a key', 'a: 1\nb:\u00a02\nc: 3', '2:3', 'U+00A0'],
  ['no-break indentation', 'a:\n\u00a0\u00a0b: 2', '2:1', 'U+00A0'],
  ['a no-break space after a dash', 'a:\n  -\u00a0b', '2:4', 'U+00A0'],
  ['a trailing zero-width space', 'a: b\u200b', '1:5', 'U+200B'],
  ['a circular alias', 'a: &a {b: *a}', '1:11', 'circular'],
  ['a circular merge', 'a: &a {<<: *a}', '1:12', 'circular'],
  ['an anchor of another document', 'kind: &a List\nitems: []\n---\nb: *a', '4:4', 'unknown anchor'],
  ['a merged scalar', 'a: {<<: 1}', '1:5', 'takes a map'],
  ['two merge keys', 'a: {<<: {}, <<: {}}', '1:13', 'duplicate merge key'],
  ['keys that are equal as text', '1: a\n"1": b', '2:1', 'duplicate key'],
  ['an unknown tag', 'password: !abc def', '1:11', 'unsupported tag'],
  ['an unrendered template', 'a: {{ name }}', '1:5', 'template'],
  ['a Markdown fence', '```yaml\na: 1\n```', '1:1', 'code fence'],
  ['infinity', 'a: .inf', '1:4', 'not finite'],
  ['an empty List item', 'kind: List\nitems: [null]', '2:9', 'must be a map'],
])('refuses %s with position and cause', SLOW, async (_, input, path, cause) => {
  const { code, err } = await convert(input);
  expect([code, err.split(' ')[0], err]).toEqual([4, `-:${path}`, expect.stringContaining(cause)]);
  expect((await send(input, 'application/yaml')).json()).toMatchObject({
    status: 400,
    errors: [{ path, message: expect.stringContaining(cause) }],
  });
});

test('text that only looks like syntax is kept', () => {
  const brackets = '['.repeat(200);
  expect(
    parsed(`# \u00a0\na: "\u00a0x"\nb: 10\u00a0GB\nc: |\n  \u00a0x\nd: "${brackets}"\n"<<": "!abc"`),
  ).toEqual({ a: '\u00a0x', b: '10\u00a0GB', c: '\u00a0x\n', d: brackets, '<<': '!abc' });
});

test.each(['', '%YAML 1.1\n---\n'])('merge keys: explicit keys win, then earlier maps (%j)', (directive) => {
  const text = `${directive}a: &a {p: 1, q: 1}\nb: &b {q: 2, r: 2}\nc: {p: 0, <<: [*a, *b]}`;
  expect(parsed(text)).toHaveProperty('c', { p: 0, q: 1, r: 2 });
});

test('hundreds of List items can share an anchor', () => {
  const text = `kind: List\nitems:\n- roles: &r [read]\n${repeat(500, () => '- roles: *r')}`;
  expect(parseDocuments(text, 'a').documents.map(({ value }) => value)).toEqual(
    Array(501).fill({ roles: ['read'] }),
  );
});

const SIZED: readonly [string, keyof typeof INPUT_LIMITS, (size: number) => string][] = [
  ['indentation', 'depth', (n) => `${repeat(n, (i) => `${' '.repeat(i)}a:`)} 1`],
  ['brackets', 'depth', (n) => `a: ${'['.repeat(n - 1)}1${']'.repeat(n - 1)}`],
  ['dotted keys', 'depth', (n) => `a: {${repeat(n - 1, () => 'a', '.')}: 1}`],
  ['nested aliases', 'depth', (n) => `a: &a0 1\n${repeat(n - 1, (i) => `a${i}: &a${i + 1} [*a${i}]`)}`],
  ['a map', 'mapKeys', (n) => repeat(n, (i) => `k${i}: 1`)],
  ['a list', 'listItems', (n) => `a: [${'1,'.repeat(n)}]`],
  ['a path', 'pathLength', (n) => `a: {${'k'.repeat(n - 2)}: 1}`],
  ['documents', 'documents', (n) => '---\na: 1\n'.repeat(n)],
  [
    'aliased values',
    'aliasValues',
    (n) => `a: &a [${'1,'.repeat(999)}]\nb: [${'*a,'.repeat(Math.ceil(n / 1000))}]`,
  ],
  [
    'aliased text',
    'aliasText',
    (n) => `a: &a ${'x'.repeat(4096)}\nb: [${'*a,'.repeat(Math.ceil(n / 4096))}]`,
  ],
];

test.each(SIZED)('%s: accepted at the %s limit and refused above it', SLOW, (_, limit, input) => {
  expect(parseDocuments(input(INPUT_LIMITS[limit]), 'a').problems).toEqual([]);
  expect(parseDocuments(input(INPUT_LIMITS[limit] + 1), 'a').problems).toMatchObject([
    { message: OVER_LIMIT[limit] },
  ]);
});

test('a huge file and endless standard input are refused without being read to the end', SLOW, async () => {
  const file = cli.file('sparse.yaml', ORDERS_YAML);
  truncateSync(file, 2 ** 30);
  function* endless(): Generator<Buffer> {
    for (;;) yield Buffer.alloc(65_536, '#');
  }
  const refused = { code: 4, err: expect.stringContaining(OVER_LIMIT.fileBytes) };
  expect(await cli.belay(['apply', '-f', file])).toMatchObject(refused);
  expect(await cli.belay(['apply', '-f', '-'], { stdin: endless() })).toMatchObject(refused);
});

test(
  'every route that can receive a body checks encoding and limits, for every content type',
  SLOW,
  async () => {
    const routes = apiRoutes(cli.api.deps, () => '').filter(({ method }) => method !== 'GET');
    expect(routes.length).toBeGreaterThan(20);
    const bodies = [
      [`${'['.repeat(5_000)}${']'.repeat(5_000)}`, OVER_LIMIT.depth],
      [`{"${'a.'.repeat(5_000)}a": 1}`, OVER_LIMIT.depth],
      [Buffer.from('{"name": "müller"}', 'latin1'), 'not valid UTF-8'],
    ] as const;
    for (const { method, path } of routes)
      for (const type of ['application/json', 'application/merge-patch+json', 'application/yaml'])
        for (const [body, cause] of bodies) {
          const response = await send(body, type, path.replace(/\{\w+\}/g, 'a'), method);
          expect([response.statusCode, response.body], `${method} ${path} ${type}`).toEqual([
            400,
            expect.stringContaining(cause),
          ]);
        }
  },
);

test('large YAML bodies, which are parsed in a worker thread, give the same results', SLOW, async () => {
  const [valid, invalid] = await Promise.all([
    send(`# ${'x'.repeat(100_000)}\n${ORDERS_YAML}`, 'application/yaml'),
    send(
      repeat(90_000, (i) => `k${i}: 1`),
      'application/yaml',
    ),
  ]);
  expect(valid.json().objects[0].spec.members).toBe(3);
  expect(invalid.json().errors).toEqual([{ path: '1:1', message: OVER_LIMIT.mapKeys }]);
});

test('an oversized body is refused with the limit of its route', SLOW, async () => {
  const body = Buffer.alloc(6 * 2 ** 20, ' ');
  expect((await send(body, 'application/yaml')).body).toContain('larger than 1 MiB');
  expect((await send(body, 'application/json', '/api/v1/topologies/a', 'PUT')).body).toContain(
    'larger than 5 MiB',
  );
});

test('a huge name and thousands of unknown fields give a short list of errors', SLOW, async () => {
  const body = `{"apiVersion": "belay.dev/v1", "kind": "MongoDB", "metadata": {"name": "${'.'.repeat(500_000)}"}, "spec": {"type": "Standalone", ${repeat(5_000, (i) => `"k${i}": 1`, ',')}}}`;
  const { status, errors } = (await send(body, 'application/json')).json();
  expect([status, errors.length, errors[0].path]).toEqual([422, 201, 'metadata.name']);
  expect(errors.at(-1).message).toBe('only the first 200 schema errors are shown');
});
