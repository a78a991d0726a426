// The texts about the other machines of a room.

import { section } from "./catalogue.js";

const en = {
  address: "This computer's address",
  open: "Allow terminals and servers",
  risk: "Anybody on this network can then connect.",
  terminal: "In a terminal:",
  servers: "For a server, type /invite server at the prompt.",
  blocks: {
    windows:
      "The Windows firewall may have a block rule for Coreto, or treat this network as public: run “coreto doctor”.",
    macos: "On this Mac, check the firewall and the terminal’s Local Network permission: run “coreto doctor”.",
  },
  /** @param {string} names */
  awaited: (names) =>
    `Waiting for ${names}: nobody can write until a majority of the voters is up. Restart those servers.`,
};

/** @type {typeof en} */
const pt = {
  address: "Endereço deste computador",
  open: "Abrir para terminais e servidores",
  risk: "Qualquer pessoa nesta rede poderá se conectar.",
  terminal: "Em um terminal:",
  servers: "Para convidar um servidor, digite /invite server no prompt.",
  blocks: {
    windows:
      "O firewall do Windows pode ter uma regra que bloqueia o Coreto, ou tratar esta rede como pública: rode “coreto doctor”.",
    macos: "Neste Mac, confira o firewall e a permissão de Rede Local do terminal: rode “coreto doctor”.",
  },
  awaited: (names) =>
    `Esperando ${names}: ninguém consegue escrever até a maioria dos votantes estar rodando. Reinicie esses servidores.`,
};

export const roomTexts = section({ en, pt });
