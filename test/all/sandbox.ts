/** Runs a test file in its own namespaces, so that it has its own ports and leaves no process behind. */
import { spawnSync } from 'node:child_process';

/** The command that a test file runs under, and its further variables. */
export interface Surroundings {
  readonly prefix: readonly string[];
  readonly env: NodeJS.ProcessEnv;
}

/** This variable is set for a file that has its own network. */
export const INSIDE = 'BELAY_TEST_IN_NAMESPACES';

const isRoot = process.getuid?.() === 0;
/** Another user needs a user namespace, and gives up its capabilities once the network is up. */
const AS_USER = isRoot ? [] : ['--map-current-user', '--keep-caps'];
const DROP_CAPABILITIES = isRoot ? '' : 'setpriv --inh-caps=-all --ambient-caps=-all';

/** The shell stays as process 1, and reaps the members of killed agents. */
const prefixOf = (ownNetwork: boolean): readonly string[] => [
  ...['setpriv', '--pdeathsig', 'KILL', 'unshare', ...AS_USER, '--pid', '--mount-proc', '--kill-child'],
  ...(ownNetwork ? ['--net'] : []),
  ...['sh', '-c', `${ownNetwork ? 'ip link set lo up &&' : ''} ${DROP_CAPABILITIES} "$@"; exit $?`, 'sh'],
];

export function hasNamespaces(): boolean {
  const [program = '', ...args] = prefixOf(true);
  return spawnSync(program, [...args, 'true']).status === 0;
}

/** A file that downloads keeps the machine's network. */
export const sandbox = (tags: readonly string[]): Surroundings =>
  tags.includes('downloads')
    ? { prefix: prefixOf(false), env: {} }
    : { prefix: prefixOf(true), env: { [INSIDE]: '1' } };
