/** Ports for servers of tests. */
import { randomInt } from 'node:crypto';
import { createServer } from 'node:net';

/** Below the ephemeral range, where an outgoing connection could take the port before the server starts. */
const [FIRST, BEYOND] = [30_000, 32_768] as const;
/** Ports are handed out in turn, because a caller may not have bound its earlier ones yet. */
let turn = randomInt(BEYOND - FIRST);

/** A port that is free on all addresses. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = FIRST + (turn++ % (BEYOND - FIRST));
    if (await isFree(port)) return port;
  }
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, () => probe.close(() => resolve(true)));
  });
