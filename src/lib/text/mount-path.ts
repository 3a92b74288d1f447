/** A path from fstab or one of the kernel's mount tables, which write a space, tab, newline or backslash in octal. */
export function decodeMountPath(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8)));
}
