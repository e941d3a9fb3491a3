/** `host:port`, IPv6 hosts bracketed. */
export function hostPort(address: string, port: number): string {
  return address.includes(':') && !address.startsWith('[') ? `[${address}]:${port}` : `${address}:${port}`;
}

export const LAST_PORT = 65_535;
