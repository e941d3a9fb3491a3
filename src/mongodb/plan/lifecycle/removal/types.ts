export type RemovalStep =
  /** Sets `spec.suspend` on behalf of an operation. */
  | { readonly kind: 'setSuspend'; readonly suspend: boolean }
  /** `lostPort`: another process uses this port, so the member is recreated with a different one. */
  | { readonly kind: 'deleteRuntime'; readonly member: string; readonly lostPort?: number }
  | { readonly kind: 'deleteVolume'; readonly member: string }
  | { readonly kind: 'deleteSecrets' }
  /** Deletes the persisted state and removes the finalizer. */
  | { readonly kind: 'forget' };
