/** Real Prometheus with the configuration and rules in packaging/. */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { cacheDirectory } from '../../src/install/settings.ts';
import { freePort } from './engine/freePort.ts';
import { has, lineOf, ROOT, type Stack } from './stack.ts';

interface Series {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
}

export interface Prometheus {
  query(expression: string): Promise<readonly Series[]>;
  close(): void;
}

export const packaged = (file: string): string => readFileSync(join(ROOT, 'packaging', file), 'utf8');

/** From PATH, or else from Debian's package, unpacked on first use. conda-forge's package has no promtool. */
function executable(name: 'prometheus' | 'promtool'): string {
  if (has(name, '--version')) return name;
  const root = join(cacheDirectory(process.env), 'prometheus', 'debian');
  if (!existsSync(root)) {
    mkdirSync(dirname(root), { recursive: true });
    const cwd = mkdtempSync(`${root}-`);
    const unpack = (deb: string): unknown =>
      execFileSync('sh', ['-c', `apt-get download ${deb} && dpkg-deb -x ${deb}_*.deb root`], {
        cwd,
        stdio: 'pipe',
      });
    unpack('prometheus');
    // A separate package since Debian 13.
    if (!existsSync(join(cwd, 'root/usr/bin/promtool'))) unpack('promtool');
    renameSync(join(cwd, 'root'), root);
    rmSync(cwd, { recursive: true });
  }
  return join(root, 'usr/bin', name);
}

export const installPrometheus = (): string => executable('prometheus');

export function promtool(args: readonly string[], input = ''): { code: number | null; output: string } {
  const run = spawnSync(executable('promtool'), args, { input, cwd: ROOT, encoding: 'utf8' });
  return { code: run.status, output: run.stdout + run.stderr };
}

/** Only the address, the intervals and the rules' waiting times differ from the packaged files. */
export async function startPrometheus(stack: Stack, token: string): Promise<Prometheus> {
  const files = {
    'prometheus.yml': packaged('prometheus/prometheus.yml')
      .replaceAll('127.0.0.1:7717', new URL(stack.server.url).host)
      .replaceAll('30s', '2s'),
    'alerts.yml': packaged('prometheus/alerts.yml').replace(/for: \w+/g, 'for: 2s'),
    'belay.token': token,
  };
  return runPrometheus(stack.dir, files);
}

/** `files` include prometheus.yml. */
export async function runPrometheus(
  cwd: string,
  files: Readonly<Record<string, string>>,
): Promise<Prometheus> {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
  const address = `127.0.0.1:${await freePort()}`;
  const child = spawn(
    executable('prometheus'),
    ['--config.file=prometheus.yml', '--storage.tsdb.path=tsdb', `--web.listen-address=${address}`],
    { cwd },
  );
  await lineOf(child, 'Server is ready');
  return {
    query: async (query) => {
      const response = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
      if (!response.ok) throw new Error(`${query}: ${await response.text()}`);
      return ((await response.json()) as { data: { result: Series[] } }).data.result;
    },
    close: () => void child.kill('SIGKILL'),
  };
}
