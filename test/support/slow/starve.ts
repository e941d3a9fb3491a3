/** Preloaded into an agent. While a file exists, each turn of its event loop outlasts its time-outs, as on an overloaded host. */
import { existsSync } from 'node:fs';

const TURN_MILLIS = 4_200;
const POLL_MILLIS = 500;

function turn(): void {
  if (!existsSync(process.env['BELAY_TEST_STARVED'] ?? '')) {
    setTimeout(turn, POLL_MILLIS).unref();
    return;
  }
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, TURN_MILLIS);
  setImmediate(turn);
}

turn();
