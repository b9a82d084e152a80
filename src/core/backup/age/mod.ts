/** backup/age: client-side encryption of backups in the format of age. Its library is loaded only when a key is used. */
export { DecryptionError, IdentityFile } from "./identity-file.ts";
export { beginsAsAge, labelEndAt, parseLabel } from "./label.ts";
export { needsReencryption, Recipients } from "./recipients.ts";
