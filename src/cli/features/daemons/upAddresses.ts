/** The addresses of `belay up`: where agents join, and what the members on its own machine advertise. */

import path from 'node:path';
import { hostPort } from '../../../base/address.ts';
import { usage } from '../../../base/error.ts';
import { isIpLiteral } from '../../../model/index.ts';
import { parseAddress } from '../../../server/core/address.ts';
import { isLoopback } from '../../../server/start.ts';
import { readJson, writeJson } from '../../../system/files.ts';

/** The options that the user has given. */
export interface AddressFlags {
  readonly publicUrl?: readonly string[] | undefined;
  readonly agentListen?: string | undefined;
  readonly address?: string | undefined;
}

interface Addresses {
  readonly publicUrl?: readonly string[];
  readonly agentListen: string;
  readonly address: string;
}

const fileIn = (dataDir: string): string => path.join(dataDir, 'addresses.json');

/** Without `--public-url`, the options of the last start with it still apply. Otherwise that start would cut off the other hosts. */
export function withSavedAddresses(given: AddressFlags, dataDir: string): AddressFlags {
  const saved = (given.publicUrl === undefined && (readJson(fileIn(dataDir)) as AddressFlags | null)) || {};
  return {
    publicUrl: given.publicUrl ?? saved.publicUrl,
    agentListen: given.agentListen ?? saved.agentListen,
    address: given.address ?? saved.address,
  };
}

export function saveAddresses(flags: AddressFlags, dataDir: string): void {
  const isSaved = JSON.stringify(readJson(fileIn(dataDir))) === JSON.stringify(flags);
  if (flags.publicUrl !== undefined && !isSaved) writeJson(fileIn(dataDir), flags);
}

/** The first public URL provides the defaults: agents are accepted on its port, and members advertise its name. */
export function addressesOf({ publicUrl, agentListen, address }: AddressFlags): Addresses {
  const [url] = (publicUrl ?? []).map(parsePublicUrl);
  if (publicUrl === undefined || url === undefined)
    return { agentListen: agentListen ?? '127.0.0.1:7718', address: address ?? 'localhost' };
  const name = url.hostname.replace(/^\[|\]$/g, '');
  const isLocal = isLoopback(name);
  if (address === undefined && !isLocal && isIpLiteral(name))
    throw usage(
      `--public-url has the IP address ${name}, but members advertise a DNS name`,
      "use this machine's DNS name in the URL, or add --address NAME",
    );
  return {
    publicUrl,
    agentListen: agentListen ?? `${isLocal ? '127.0.0.1' : '0.0.0.0'}:${url.port || 443}`,
    address: address ?? (isLocal ? 'localhost' : name),
  };
}

function parsePublicUrl(text: string): URL {
  const url = URL.parse(text);
  if (url?.protocol === 'https:' && url.href === `${url.origin}/`) return url;
  throw usage(`--public-url ${text} is not an https URL without a path`, 'use https://NAME:7718');
}

/** The URL for the agent in the same process, which must not depend on the DNS or on a firewall. */
export function ownAgentUrl(agentListen: string): string {
  const { host, port } = parseAddress(agentListen);
  return `https://${hostPort({ '0.0.0.0': '127.0.0.1', '::': '::1' }[host] ?? host, port)}`;
}
