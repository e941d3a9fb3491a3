/** The .deb and the .rpm: the npm tarball with its locked dependencies and Node, packed by nfpm. */
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { extractSync } from 'tar';
import pkg from '../../package.json' with { type: 'json' };
import { PACKAGE_HOME, PACKAGED_UNITS } from '../../src/cli/features/setup/system.ts';
import { cacheDirectory } from '../../src/install/settings.ts';

const CHECKOUT = path.resolve(import.meta.dirname, '../..');
const NFPM_VERSION = 'v2.45.2';

/** Node's names, and those of the package formats. */
export const ARCHITECTURES = {
  x64: { deb: 'amd64', rpm: 'x86_64' },
  arm64: { deb: 'arm64', rpm: 'aarch64' },
} as const;
export type Architecture = keyof typeof ARCHITECTURES;
export const isArchitecture = (name: string): name is Architecture => Object.hasOwn(ARCHITECTURES, name);

/** Its output goes to standard error. */
function run(program: string, args: readonly string[], cwd: string, env: NodeJS.ProcessEnv = {}): void {
  execFileSync(program, args, { cwd, env: { ...process.env, ...env }, stdio: ['ignore', 2, 2] });
}

/** Builds the npm tarball in `directory`, and installs it in `root` below that. */
export function stage(
  directory: string,
  arch: Architecture,
): { readonly tarball: string; readonly root: string } {
  const [tarball, root] = [path.join(directory, `belay-${pkg.version}.tgz`), path.join(directory, 'belay')];
  run('npm', ['pack', '--loglevel=error', '--pack-destination', directory], CHECKOUT);
  fs.mkdirSync(root);
  extractSync({ file: tarball, cwd: root, strip: 1 });
  fs.copyFileSync(path.join(CHECKOUT, 'package-lock.json'), path.join(root, 'package-lock.json'));
  const target = ['--os=linux', `--cpu=${arch}`, '--libc=glibc', '--prefix=.', '--omit=dev'];
  const quiet = [
    '--ignore-scripts',
    '--no-bin-links',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--loglevel=error',
  ];
  run('npm', ['ci', ...target, ...quiet], root);

  const modules = path.join(root, 'node_modules');
  // npm does not fail if an optional dependency cannot be downloaded.
  if (!fs.existsSync(path.join(modules, `node-linux-${arch}/bin/node`)))
    throw new Error(`npm did not install node-linux-${arch}; check that your registry has it`);
  const unused = [
    '**/*.{d.ts,d.mts,d.cts,js.map,mjs.map,cjs.map,ts.map}',
    'node-linux-*/{include,share}',
    'better-sqlite3/{deps,src}',
    `better-sqlite3/prebuilds/!(linux-${arch}.node)`,
  ];
  for (const file of fs.globSync(unused, { cwd: modules }))
    fs.rmSync(path.join(modules, file), { recursive: true, force: true });
  // Whatever the umask, the user belay must be able to read every file, and only root may change one.
  run('chmod', ['-R', 'u=rwX,go=rX', root], directory);
  return { tarball, root };
}

/** Built with Go on first use. */
function nfpm(): string {
  const directory = path.join(cacheDirectory(process.env), 'nfpm', NFPM_VERSION);
  const program = path.join(directory, 'nfpm');
  if (fs.existsSync(program)) return program;
  try {
    const env = { GOBIN: directory, CGO_ENABLED: '0' };
    run('go', ['install', `github.com/goreleaser/nfpm/v2/cmd/nfpm@${NFPM_VERSION}`], CHECKOUT, env);
  } catch (cause) {
    throw new Error(`cannot build nfpm; install Go, or put nfpm ${NFPM_VERSION} at ${program}`, { cause });
  }
  return program;
}

/** Returns the package's path in `directory`. */
export function buildPackage(
  format: 'deb' | 'rpm',
  { root, arch, revision }: { readonly root: string; readonly arch: Architecture; readonly revision: string },
  directory: string,
): string {
  const shipped = (file: string): string => path.join(root, 'packaging', file);
  const config = {
    name: 'belay',
    version: pkg.version,
    release: revision,
    arch: ARCHITECTURES[arch].deb,
    section: 'database',
    maintainer: 'Belay',
    description:
      'A self-hosted control plane for MongoDB\nThe control plane, the agent and the command line, with their own Node.',
    license: pkg.license,
    contents: [
      { src: root, dst: PACKAGE_HOME, type: 'tree' },
      { src: '../lib/belay/bin/belay', dst: '/usr/bin/belay', type: 'symlink' },
      ...['belay-server.service', 'belay-agent.service'].map((unit) => ({
        src: shipped(`systemd/${unit}`),
        dst: `${PACKAGED_UNITS}/${unit}`,
      })),
    ],
    scripts: Object.fromEntries(
      ['postinstall', 'preremove', 'postremove'].map((name) => [name, shipped(`linux/${name}.sh`)]),
    ),
    // The libraries of Node and the SQLite addon, and useradd for belay setup.
    // Without the system's CAs, Node prints a warning before each command's output.
    // Limits need the user's service manager, which needs pam_systemd.
    // restic's archive needs bzip2, rclone's unzip, and MongoDB's the curl, LDAP, SASL, LZMA and OpenSSL libraries.
    overrides: {
      deb: {
        depends: [
          'libc6 (>= 2.34)',
          'libstdc++6 (>= 11)',
          'libgcc-s1',
          'libatomic1',
          'passwd',
          'ca-certificates',
        ],
        recommends: [
          'libpam-systemd',
          'bzip2',
          'unzip',
          'libcurl4',
          'libldap-2.5-0 | libldap2',
          'libsasl2-2',
          'libsasl2-modules',
          'libsasl2-modules-gssapi-mit',
          'liblzma5',
          'openssl',
        ],
        suggests: ['nftables'],
      },
      rpm: {
        depends: [
          'glibc >= 2.34',
          'libstdc++ >= 11',
          'libgcc',
          'libatomic',
          'shadow-utils',
          'ca-certificates',
        ],
        recommends: [
          'systemd-pam',
          'bzip2',
          'unzip',
          'libcurl',
          'openldap',
          'cyrus-sasl-lib',
          'cyrus-sasl-plain',
          'cyrus-sasl-gssapi',
          'xz-libs',
          'openssl',
        ],
        suggests: ['nftables'],
      },
    },
    rpm: { buildhost: 'localhost' },
  };
  const [release, machine] = [`${pkg.version}-${revision}`, ARCHITECTURES[arch][format]];
  const name = format === 'deb' ? `belay_${release}_${machine}.deb` : `belay-${release}.${machine}.rpm`;
  fs.writeFileSync(path.join(directory, 'nfpm.json'), JSON.stringify(config));
  run(nfpm(), ['package', '--config', 'nfpm.json', '--packager', format, '--target', name], directory);
  return path.join(directory, name);
}
