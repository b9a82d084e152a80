/** Removes an element from the list. Returns false if it isn't there. */
export function takeOut<T>(list: T[], one: T): boolean {
  const place = list.indexOf(one);
  if (place >= 0) list.splice(place, 1);
  return place >= 0;
}
