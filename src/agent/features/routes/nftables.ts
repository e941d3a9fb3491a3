/** Forwards public ports in the kernel. Only allowed sources are translated, so losing the table closes the routes. */
import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { hostPort } from '../../../base/address.ts';
import { SECOND } from '../../../base/units.ts';
import { atomicWrite, readText } from '../../../system/files.ts';
import { familyOf, type PublicSettings, rangesFor } from './settings.ts';

export interface Forward {
  readonly ip: string;
  readonly port: number;
  readonly cidrs: readonly string[];
  readonly to: { readonly host: string; readonly port: number };
}

type Addresses = Pick<PublicSettings, 'ips' | 'privateCidrs'>;

const NFT_TIMEOUT = 30 * SECOND;

/** Runs the script as one transaction. Returns the error, or null. */
function nft(script: string, ...flags: readonly string[]): Promise<string | null> {
  const env = { PATH: `${process.env['PATH'] ?? '/usr/bin'}:/usr/sbin:/sbin` };
  return new Promise((resolve) => {
    const child = execFile('nft', [...flags, '-f', '-'], { env, timeout: NFT_TIMEOUT }, (error, _, stderr) =>
      resolve(error === null ? null : `nft: ${(stderr || error.message).split('\n')[0]}`),
    );
    child.stdin?.on('error', () => {}).end(script);
  });
}

const protocol = (ip: string): string => (familyOf(ip) === 'ipv6' ? 'ip6' : 'ip');

/** Translation applies to new connections only, so the input chain resets those that are no longer allowed. */
function ruleset(
  table: string,
  forwards: readonly Forward[],
  { ips, privateCidrs }: Addresses,
  memberPorts: readonly number[],
): string {
  const translated = (ip: string): string => `ct status dnat ct original ${protocol(ip)} daddr ${ip}`;
  const allowed = forwards.flatMap((forward) =>
    rangesFor(forward.ip, forward.cidrs).map((range) => ({
      ...forward,
      source: `${protocol(forward.ip)} saddr ${range.join('/')}`,
    })),
  );
  const routes = allowed.map(
    ({ ip, port, source, to }) =>
      `${protocol(ip)} daddr ${ip} tcp dport ${port} ${source} dnat ${protocol(ip)} to ${hostPort(to.host, to.port)}`,
  );
  const accepts = allowed.map(
    ({ ip, source, to }) => `${translated(ip)} tcp dport ${to.port} ${source} accept`,
  );
  const rejects = (memberPorts.length === 0 ? [] : ips).map(
    (ip) => `${translated(ip)} tcp dport { ${memberPorts.join(', ')} } reject with tcp reset`,
  );
  const direct = (privateCidrs === undefined || memberPorts.length === 0 ? [] : ips).flatMap((ip) => {
    const toMember = `${protocol(ip)} daddr ${ip} tcp dport { ${memberPorts.join(', ')} }`;
    return [
      ...rangesFor(ip, privateCidrs ?? []).map(
        (range) => `${toMember} ${protocol(ip)} saddr ${range.join('/')} accept`,
      ),
      `${toMember} iifname != "lo" reject with tcp reset`,
    ];
  });
  return `add table ${table}
flush table ${table}
table ${table} {
  chain routes {
    ${routes.join('\n')}
  }
  chain allowlist {
    ${[...accepts, ...rejects].join('\n')}
  }
  chain prerouting { type nat hook prerouting priority -100; jump routes; }
  chain output { type nat hook output priority -100; jump routes; }
  chain input {
    type filter hook input priority 0;
    ct status dnat ct direction original jump allowlist
    ${direct.join('\n')}
  }
}
`;
}

/** One agent's table. It outlives the agent, as the members do. Methods return the error, or null. */
export class NftTable {
  readonly #table: string;
  /** Holds the boot id while the table may exist, because an unprivileged agent cannot list tables. */
  readonly #marker: string;
  readonly #boot = readText('/proc/sys/kernel/random/boot_id') ?? '';

  constructor(dataDir: string) {
    this.#table = `inet belay_${createHash('sha256').update(dataDir).digest('hex').slice(0, 8)}`;
    this.#marker = join(dataDir, 'nftables');
  }

  get mayExist(): boolean {
    return readText(this.#marker) === this.#boot;
  }

  /** Tests the privilege and the kernel's support without changing anything. */
  check(ips: readonly string[]): Promise<string | null> {
    return nft(ruleset(this.#table, [], { ips }, [1]), '--check');
  }

  /** A failure removes the table, so that an outdated allowlist does not stay in effect. */
  async apply(
    forwards: readonly Forward[],
    addresses: Addresses,
    memberPorts: readonly number[],
  ): Promise<string | null> {
    if (!this.mayExist) atomicWrite(this.#marker, this.#boot);
    const error = await nft(ruleset(this.#table, forwards, addresses, memberPorts));
    return error === null ? null : ((await this.remove()) ?? error);
  }

  async remove(): Promise<string | null> {
    if (!this.mayExist) return null;
    const error = await nft(`add table ${this.#table}\ndelete table ${this.#table}\n`);
    if (error !== null)
      return `an earlier allowlist may still apply (${error}); as root, run nft delete table ${this.#table} and delete ${this.#marker}`;
    rmSync(this.#marker, { force: true });
    return null;
  }
}
