/** Loads a new certificate or CA bundle into a running member. */
export type TlsStep = {
  readonly kind: 'rotateCertificate';
  readonly member: string;
  readonly configVersion: number;
};
