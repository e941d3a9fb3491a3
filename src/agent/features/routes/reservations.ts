/** The routes on disk. A public port belongs to the member's volume, so it stays reserved while the member is suspended. */
import { z } from 'zod';
import { LAST_PORT } from '../../../base/address.ts';
import { BelayError } from '../../../base/error.ts';
import { isCidr } from '../../../model/schema/network.ts';
import type { RouteRequest } from '../../../protocol/exposure.ts';
import { readJson, writeJson } from '../../../system/files.ts';
import { portsInUse } from '../../../system/procfs.ts';
import type { Inventory, ServiceRecord } from '../../core/host/inventory.ts';

const reservation = z.object({
  volumeId: z.string(),
  /** Null while the route is closed. */
  serviceId: z.string().nullable(),
  port: z.int(),
  cidrs: z.array(z.string().refine(isCidr)).readonly(),
});
export type Reservation = z.output<typeof reservation>;

export class Reservations {
  readonly #path: string;
  readonly #inventory: Inventory;
  #all: readonly Reservation[];

  /** A damaged file opens no route. The control plane then requests the routes again, with their ports. */
  constructor(path: string, inventory: Inventory) {
    this.#path = path;
    this.#inventory = inventory;
    this.#all = z.array(reservation).safeParse(readJson(path)).data ?? [];
  }

  of(serviceId: string): Reservation | undefined {
    return this.#all.find((r) => r.serviceId === serviceId);
  }

  ports(): readonly number[] {
    return this.#others(null).map(({ port }) => port);
  }

  /** Synchronous, so that concurrent requests cannot get the same port. */
  reserve({ id, volumeId }: ServiceRecord, request: RouteRequest, firstPort: number): number {
    const others = this.#others(volumeId);
    const assigned = [...others, ...this.#inventory.services()].map(({ port }) => port);
    const port =
      request.port ??
      this.#all.find((r) => r.volumeId === volumeId)?.port ??
      firstFree(firstPort, new Set([...assigned, ...request.reservedPorts, ...portsInUse()]));
    if (assigned.includes(port))
      throw new BelayError(
        'PortTaken',
        `public port ${port} belongs to another member; disable and enable spec.exposure to get new ports`,
      );
    this.#save([...others, { volumeId, serviceId: id, port, cidrs: request.cidrs }]);
    return port;
  }

  release({ volumeId }: ServiceRecord): void {
    this.#save(this.#others(volumeId));
  }

  /** Closes the routes of matching services and keeps their ports. */
  deactivate(matches: (serviceId: string) => boolean): void {
    const closing = this.#all.filter((r) => r.serviceId !== null && matches(r.serviceId));
    if (closing.length > 0)
      this.#save(this.#all.map((r) => (closing.includes(r) ? { ...r, serviceId: null } : r)));
  }

  #others(volumeId: string | null): readonly Reservation[] {
    return this.#all.filter((r) => r.volumeId !== volumeId && this.#inventory.volumeExists(r.volumeId));
  }

  #save(all: readonly Reservation[]): void {
    // A revocation takes effect even if the disk is full.
    this.#all = all;
    writeJson(this.#path, all);
  }
}

function firstFree(from: number, used: ReadonlySet<number>): number {
  for (let port = from; port <= LAST_PORT; port++) if (!used.has(port)) return port;
  throw new BelayError('PortTaken', `no free public port from ${from}; lower spec.firstPort of the host`);
}
