/** Reads a daemon's memory through the debugger that Node opens on SIGUSR1. */
import { WebSocket } from 'ws';
import type { Stack } from '../test/support/stack.ts';
import { sleep } from './lib.ts';

export interface Debugger {
  call(method: string, params?: unknown): Promise<unknown>;
  close(): void;
}

export async function openDebugger(stack: Stack, child = stack.agents.get('local')): Promise<Debugger> {
  const address = new Promise<string>((resolve) => {
    let text = '';
    child?.stderr?.on('data', (chunk) => {
      text += chunk;
      const match = /Debugger listening on (ws:\S+)/.exec(text);
      if (match?.[1] !== undefined) resolve(match[1]);
    });
  });
  child?.kill('SIGUSR1');
  const socket = new WebSocket(await address, { perMessageDeflate: false, maxPayload: 2 ** 30 });
  await new Promise((resolve, reject) => socket.once('open', resolve).once('error', reject));
  const waiting = new Map<number, (result: unknown) => void>();
  socket.on('message', (data) => {
    const { id, result } = JSON.parse(String(data)) as { id?: number; result?: unknown };
    if (id !== undefined) waiting.get(id)?.(result);
  });
  let next = 1;
  return {
    call: (method, params = {}) =>
      new Promise((resolve) => {
        const id = next++;
        waiting.set(id, resolve);
        socket.send(JSON.stringify({ id, method, params }));
      }),
    close: () => socket.close(),
  };
}

export async function memoryAfterCollection(debug: Debugger): Promise<NodeJS.MemoryUsage> {
  // The second collection frees the objects that finalizers released.
  for (let round = 0; round < 2; round++) {
    await debug.call('HeapProfiler.collectGarbage');
    await sleep(500);
  }
  const answer = await debug.call('Runtime.evaluate', {
    expression: 'JSON.stringify(process.memoryUsage())',
  });
  return JSON.parse((answer as { result: { value: string } }).result.value) as NodeJS.MemoryUsage;
}
