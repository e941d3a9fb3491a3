import type { DisruptiveRolloutStep } from '../rollout/types.ts';

export type BalancerStep =
  | {
      readonly kind: 'stopBalancer';
      readonly via: string;
      readonly wasEnabled: boolean;
      /** The AutoMerger's setting, if known. The server stops it with the balancer. */
      readonly autoMerge?: boolean | undefined;
      /** The step that needs the balancer stopped; absent if it is already in progress. */
      readonly before?: DisruptiveRolloutStep | undefined;
    }
  /** Restores the settings from before `stopBalancer`. Without `autoMerge`, the AutoMerger follows the balancer. */
  | {
      readonly kind: 'startBalancer';
      readonly via: string;
      readonly enable: boolean;
      readonly autoMerge?: boolean;
    }
  /** Enables or disables the balancer at a user's request. */
  | { readonly kind: 'switchBalancer'; readonly via: string; readonly enabled: boolean };
