/** Serves the web console from memory. A package ships it built; a checkout builds it on the first request. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { FastifyInstance } from 'fastify';
import { CONSOLE_ROUTES } from '../api/consolePages.ts';
import { MINUTE } from '../base/units.ts';
import { contentSecurityPolicy } from './http/securityHeaders.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
/** A wildcard replaces the parameters, so that the console itself explains an incomplete address. */
export const PAGES: readonly string[] = [
  ...new Set(CONSOLE_ROUTES.map((route) => route.replace(/:.*/, '*'))),
];
const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

interface Files {
  readonly html: string;
  readonly assets: ReadonlyMap<string, { readonly plain: Buffer; readonly gzipped: Buffer }>;
}

async function read(dir: string): Promise<Files> {
  const assets = (await readdir(path.join(dir, 'assets'))).map(async (name) => {
    const plain = await readFile(path.join(dir, 'assets', name));
    return [name, { plain, gzipped: await promisify(gzip)(plain) }] as const;
  });
  return {
    assets: new Map(await Promise.all(assets)),
    html: await readFile(path.join(dir, 'index.html'), 'utf8'),
  };
}

async function load(): Promise<Files> {
  if (!existsSync(path.join(ROOT, 'src/web'))) return read(path.join(ROOT, 'dist/console'));
  const dir = await mkdtemp(path.join(tmpdir(), 'belay-console-'));
  try {
    await promisify(execFile)(process.execPath, ['scripts/build-console.mjs', dir], {
      cwd: ROOT,
      timeout: 5 * MINUTE,
    });
    return await read(dir);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

let loaded: Promise<Files> | undefined;

/** A failure is kept too, so that anonymous requests cannot start one build after another. */
function files(): Promise<Files> {
  loaded ??= load();
  return loaded;
}

export function serveConsole(app: FastifyInstance): void {
  for (const page of PAGES)
    app.get(page, async (_request, reply) => {
      const { html } = await files();
      const nonce = randomBytes(16).toString('base64');
      return reply
        .header('content-security-policy', contentSecurityPolicy(nonce))
        .type('text/html; charset=utf-8')
        .send(html.replace('STYLE_NONCE', nonce));
    });
  app.get<{ Params: { name: string } }>('/assets/:name', async ({ params, headers }, reply) => {
    const asset = (await files()).assets.get(params.name);
    if (asset === undefined) return reply.callNotFound();
    // File names contain a hash of the content.
    reply.headers({ 'cache-control': 'public, max-age=31536000, immutable', vary: 'accept-encoding' });
    reply.type(TYPES[path.extname(params.name)] ?? 'application/octet-stream');
    return /\bgzip\b/.test(String(headers['accept-encoding']))
      ? reply.header('content-encoding', 'gzip').send(asset.gzipped)
      : reply.send(asset.plain);
  });
}
