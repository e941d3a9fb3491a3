/** CRC-64/XZ, the checksum of a collection in PBM's dump. It is computed in two halves, because BigInt is slow. */

const TABLE = Array.from({ length: 256 }, (_, byte) => {
  let crc = BigInt(byte);
  for (let bit = 0; bit < 8; bit++) crc = (crc >> 1n) ^ (crc & 1n ? 0xc96c5795d7870f42n : 0n);
  return crc;
});
const LOW = Int32Array.from(TABLE, (crc) => Number(crc & 0xffffffffn));
const HIGH = Int32Array.from(TABLE, (crc) => Number(crc >> 32n));

export class Crc64 {
  #low = -1;
  #high = -1;

  update(data: Buffer): void {
    let low = this.#low;
    let high = this.#high;
    for (let at = 0; at < data.length; at++) {
      const index = (low ^ data[at]!) & 255;
      low = LOW[index]! ^ ((low >>> 8) | (high << 24));
      high = HIGH[index]! ^ (high >>> 8);
    }
    this.#low = low;
    this.#high = high;
  }

  /** Signed, as PBM stores it. */
  get value(): bigint {
    return (BigInt(~this.#high) << 32n) | BigInt(~this.#low >>> 0);
  }
}
