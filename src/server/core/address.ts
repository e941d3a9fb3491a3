import { BelayError, usage } from '../../base/error.ts';

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** `host:port`, `[::1]:port` or `:port` (all addresses). */
export function parseAddress(text: string): Address {
  const match = /^(?:\[([^\]]+)\]|([^:]*)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  if (match === null || port > 65_535) {
    throw usage(`${text} is not a valid listen address`, 'use host:port, such as 127.0.0.1:7717');
  }
  return { host: match[1] ?? (match[2] === '' || match[2] === undefined ? '0.0.0.0' : match[2]), port };
}

export function listenError(what: string, fix: string, cause: Error): BelayError {
  const code = /EADDRINUSE|address already in use/i.test(cause.message) ? 'PortTaken' : 'CannotListen';
  return new BelayError(code, `${what}: ${cause.message}`, { retry: 'never', fix, cause });
}
