import type { Bytes } from '../base/units.ts';
import type { Precondition } from '../channel/agents.ts';
import type { Fence } from '../engine/store.ts';
import type { Capabilities, OperationFacts, ServiceFacts, ServiceSpec } from '../mongodb/plan/index.ts';

/** Where services run. Every action is an operation with an id that is observed; starting one twice with the same step id is one. */
export interface Platform {
  readonly name: string;
  readonly capabilities: Capabilities;
  import(spec: ServiceSpec, stepId: string, fence: Fence): Promise<{ readonly operationId: string }>;
  deploy(
    serviceId: string,
    spec: ServiceSpec,
    stepId: string,
    fence: Fence,
    proviso?: Precondition,
  ): Promise<{ readonly operationId: string }>;
  deleteRuntime(
    service: { readonly id: string; readonly host: string; readonly clusterUid: string },
    stepId: string,
    fence: Fence,
  ): Promise<{ readonly operationId: string }>;
  /**
   * Makes a volume larger, whether or not anything runs on it (A6.6, STO-04); one that is as large already is left alone.
   * Fails with `DiskFull` where there is no room, and for a volume that is not its owner's.
   */
  growVolume(
    volume: {
      readonly id: string;
      readonly host: string;
      readonly clusterUid: string;
      readonly member: string;
    },
    sizeBytes: Bytes,
    stepId: string,
    fence: Fence,
  ): Promise<{ readonly operationId: string }>;
  /** Deletes only the volume with this id whose owner marker names this cluster and member (S4). */
  deleteVolume(
    volume: {
      readonly id: string;
      readonly host: string;
      readonly clusterUid: string;
      readonly member: string;
    },
    stepId: string,
    fence: Fence,
  ): Promise<{ readonly operationId: string }>;
  operation(operationId: string): Promise<OperationFacts>;
  /**
   * What became of a step whose answer was lost, asked where it was sent. `unknown`: it never arrived there, and never
   * will, not even from an older holder: it may be placed anew, elsewhere too.
   */
  operationOf(host: string, stepId: string, fence: Fence): Promise<OperationFacts>;
  /** Runtimes and volumes of these hosts; a host that can't be asked is left out and named in `unreachable`. */
  services(
    hosts: readonly string[],
  ): Promise<{ readonly items: readonly ServiceFacts[]; readonly unreachable: readonly string[] }>;
}
