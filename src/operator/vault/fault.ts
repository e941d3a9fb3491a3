import { failed, Halt } from '../plan/status.ts';

/** Vault gave no usable answer, so nothing is known about the secret: it may well exist. */
export class VaultFault extends Halt {}

export const misconfigured = (message: string): VaultFault =>
  new VaultFault(failed('VaultMisconfigured', message));
