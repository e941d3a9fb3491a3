import type { ReplSetConfig } from '../../../../protocol/facts.ts';

export type BootstrapStep =
  | {
      readonly kind: 'initiate';
      readonly replicaSet: string;
      readonly via: string;
      readonly config: ReplSetConfig;
    }
  | { readonly kind: 'createFirstUser'; readonly replicaSet: string; readonly via: string };
