import type { Bytes } from '../../../../base/units.ts';

export type ProvisioningStep =
  | { readonly kind: 'ensureCredentials'; readonly members: readonly string[] }
  /** Creates the member's runtime and volume. Without a placement, the platform assigns the address. */
  | { readonly kind: 'import'; readonly member: string; readonly placement: Placement | null }
  /** Records an existing runtime that carries this cluster's owner marker. */
  | {
      readonly kind: 'adopt';
      readonly member: string;
      readonly serviceId: string;
      readonly volumeId: string | null;
      readonly placement: Placement;
    }
  | { readonly kind: 'deploy'; readonly member: string; readonly version: string }
  /** Sends a config to a member that does not serve yet. */
  | { readonly kind: 'publish'; readonly member: string; readonly configVersion: number }
  /** Sets the CPU and memory of a dedicated runtime. */
  | {
      readonly kind: 'resize';
      readonly member: string;
      readonly cpus: number | null;
      readonly memoryBytes: Bytes | null;
    }
  | { readonly kind: 'growVolume'; readonly member: string; readonly sizeBytes: Bytes };

export interface Placement {
  readonly host: string;
  readonly address: string;
  readonly port: number;
  /** If false, the platform uses the next free port when this one is in use. */
  readonly portFixed: boolean;
}
