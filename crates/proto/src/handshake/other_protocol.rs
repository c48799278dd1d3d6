//! Explains an answer that is no handshake.

use alloc::format;

use crate::Reason;

/// A reason shows at most this many bytes of another protocol.
const EXCERPT: usize = 40;

/// Names the protocol of bytes that came in place of a handshake message.
pub fn other_protocol(bytes: &[u8]) -> Reason {
    match bytes {
        // A TLS record of type alert or handshake, version 3.x: what `inet_tls` answers to a plain
        // send_name is `15 03 03 00 02 02 0a` (unexpected_message).
        [0x15 | 0x16, 0x03, ..] => Reason::TlsRequired,
        _ => {
            let shown = bytes.get(..EXCERPT).unwrap_or(bytes);
            Reason::NotDist {
                detail: format!("it answers \"{}\"", shown.escape_ascii()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    #[test]
    fn first_bytes_name_the_protocol() {
        assert_eq!(
            other_protocol(b"\x15\x03\x03\0\x02\x02\n"),
            Reason::TlsRequired
        );
        let web = other_protocol(b"HTTP/1.1 400 Bad Request\r\nServer: nginx/1.22.1\r\n\r\n");
        assert_eq!(
            web.to_string(),
            "not an Erlang node on that port: \
             it answers \"HTTP/1.1 400 Bad Request\\r\\nServer: nginx/\""
        );
    }
}
