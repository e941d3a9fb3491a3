import type { Millis } from '../../src/base/units.ts';
import type { HostOperation } from '../../src/channel/agents.ts';
import type { Batch } from '../../src/engine/store.ts';
import type { RequestFaults } from './channel.ts';
import type { ControlPlane } from './controlPlane.ts';
import type { StoreFaults } from './faultyStore.ts';
import type { Machine } from './machine.ts';
import type { OperationFaults } from './operations.ts';

export interface FaultModel {
  /** The faults have ended. */
  readonly faultsEnded: boolean;
  /** No fault keeps control planes from writing to the store, or slows them down. */
  readonly storeWorks: boolean;
  request(host: string, what: string): RequestFaults;
  store(write: boolean, batch: Batch | null): StoreFaults;
  operation(machine: Machine, operation: HostOperation): OperationFaults;
  clone(): { readonly millis: Millis; readonly fails: boolean };
  startMillis(): Millis;
  observeMillis(machine: Machine): Millis;
  /** The number of crash points after which the next control-plane process crashes; null for never. */
  crashAfter(): number | null;
  planeDied(plane: ControlPlane): void;
}
