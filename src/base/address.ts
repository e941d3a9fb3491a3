/** `host:port`, IPv6 hosts bracketed. */
export function hostPort(address: string, port: number): string {
  return address.includes(':') && !address.startsWith('[') ? `[${address}]:${port}` : `${address}:${port}`;
}

/** The inverse of `hostPort`. */
export function splitHostPort(text: string): { readonly address: string; readonly port: number } {
  const colon = text.lastIndexOf(':');
  return { address: text.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(text.slice(colon + 1)) };
}

/** `localhost:PORT` with `address`, if there is one. Any other `host:port` stays. */
export function renamedHost(host: string, address: string | undefined): string {
  const { address: old, port } = splitHostPort(host);
  return address !== undefined && old === 'localhost' ? hostPort(address, port) : host;
}

/** The address stands for all addresses of the machine. */
export const isWildcard = (address: string): boolean => address === '0.0.0.0' || address === '::';

/** Whether an interface is a bridge of containers or virtual machines, at which other hosts do not arrive. */
export const isLocalBridge = (name: string): boolean =>
  /^(docker|br-|virbr|veth|cni|podman|lx[cd]br)/.test(name);

export const LAST_PORT = 65_535;

/** Null if another machine can reach one of the control plane's agent URLs. */
export const loopbackWarning = (urls: readonly string[]): string | null =>
  urls.every((url) => /^https:\/\/(localhost|127(\.\d+){3}|\[::1\])(:|\/|$)/.test(url))
    ? 'the control plane gives agents a loopback address, so only its own machine can join; for other hosts, restart it with --public-url https://NAME:7718, and belay server also with --agent-listen 0.0.0.0:7718'
    : null;

export interface ReservedPort {
  readonly port: number;
  /** The member or, for an external one, its database. Both begin with the namespace. */
  readonly by: string;
  /** Belay does not run the member, so the host's agent does not know that the port is reserved. */
  readonly external?: true;
}
