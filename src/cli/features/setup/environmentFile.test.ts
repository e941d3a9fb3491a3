import { expect, test } from 'vitest';
import { formatArguments, readArguments, withVariables } from './environmentFile.ts';

test('rewriting a hand-written file keeps its other options and lines', () => {
  const file =
    '# mine\nTOKEN=x\nARGS=--server https://a https://b \\\n  --label a=1 --label=b=2 --tls\nTZ=UTC\n';
  const options = readArguments(file, 'ARGS');
  const written = withVariables(file, { TOKEN: null, ARGS: formatArguments(options) });
  expect(written).toBe(
    "# mine\nTZ=UTC\nARGS='--server=https://a --server=https://b --label=a=1 --label=b=2 --tls'\n",
  );
  expect(readArguments(written, 'ARGS')).toEqual(options);
});

test('values that systemd would misread are refused without being shown', () => {
  for (const value of ['', 'a b', "a'b", 'a\nb'])
    expect(() => formatArguments(new Map([['--bin-dir', [value]]]))).toThrow('--bin-dir cannot');
  expect(() => withVariables('', { HTTPS_PROXY: "canary'" })).toThrow(/^(?!.*canary).*HTTPS_PROXY/);
});
