/** The server has the page load this script from BASE_PATH/assets/. */
export const BASE_PATH = new URL("..", import.meta.url).pathname.slice(0, -1);
