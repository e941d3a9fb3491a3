import type { ServiceRecord } from '../../src/agent/core/host/inventory.ts';
import type { Millis } from '../../src/base/units.ts';
import type { HostOperation } from '../../src/channel/agents.ts';
import type { Fence } from '../../src/engine/store.ts';
import type { OperationFacts } from '../../src/protocol/facts.ts';
import type { MemberCommand, MemberGoalConfig } from '../../src/protocol/goalConfig.ts';
import type { Machine, Run } from './machine.ts';
import type { OperationFaults } from './operations.ts';

/** The agent's connections to the rest of the simulation. */
export interface AgentHooks {
  readonly faults: (machine: Machine, operation: HostOperation) => OperationFaults;
  readonly startMillis: () => Millis;
  /** The duration of one observation. A long one makes reports stale. */
  readonly observeMillis: (machine: Machine) => Millis;
  readonly newSetId: () => string;
  readonly started: (machine: Machine) => void;
  readonly died: (machine: Machine) => void;
  /** The facts of these members have changed. */
  readonly report: (machine: Machine, serviceIds: readonly string[]) => void;
  readonly operationChanged: (machine: Machine, operation: HostOperation, facts: OperationFacts) => void;
  /** Tells the checkers of an effect when it happens. */
  readonly onEffect: (machine: Machine, effect: AgentEffect) => void;
}

/** An effect that an agent carried out. */
export type AgentEffect =
  | {
      readonly kind: 'publish';
      readonly serviceId: string;
      readonly goalConfig: MemberGoalConfig;
      readonly fence: Fence;
    }
  | {
      readonly kind: 'run';
      readonly serviceId: string;
      readonly command: MemberCommand;
      readonly stepId: string;
      readonly fence: Fence;
    }
  | { readonly kind: 'operate'; readonly operation: HostOperation; readonly fence: Fence }
  | { readonly kind: 'stop'; readonly run: Run; readonly record: ServiceRecord | null; readonly why: string }
  | {
      readonly kind: 'deleteVolume';
      readonly operation: Extract<HostOperation, { kind: 'deleteVolume' }>;
    };
