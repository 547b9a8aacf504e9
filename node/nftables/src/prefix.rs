//! Networks as `10.0.0.0/8`.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// An address and how many of its leading bits count. The others are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Prefix {
    address: IpAddr,
    length: u8,
}

/// A text or a length that makes no network.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid CIDR {0:?}: expected a value such as 10.0.0.0/8")]
pub struct NoPrefix(String);

impl Prefix {
    /// The network of `address` with `length` bits.
    ///
    /// # Errors
    ///
    /// If the address has fewer bits.
    pub fn new(address: IpAddr, length: u8) -> Result<Self, NoPrefix> {
        let bits = if address.is_ipv4() { 32 } else { 128 };
        if length > bits {
            return Err(NoPrefix(format!("{address}/{length}")));
        }
        let whole = Self { address, length };
        let address = match address {
            IpAddr::V4(address) => {
                let mask = u32::MAX.checked_shl(32 - u32::from(length)).unwrap_or(0);
                IpAddr::V4((address.to_bits() & mask).into())
            }
            IpAddr::V6(address) => {
                let mask = u128::MAX.checked_shl(128 - u32::from(length)).unwrap_or(0);
                IpAddr::V6((address.to_bits() & mask).into())
            }
        };
        Ok(Self { address, ..whole })
    }

    /// Its first address.
    #[must_use]
    pub fn address(&self) -> IpAddr {
        self.address
    }

    /// How many bits count.
    #[must_use]
    pub fn length(&self) -> u8 {
        self.length
    }

    /// Whether it is one of IPv6.
    #[must_use]
    pub fn is_ipv6(&self) -> bool {
        self.address.is_ipv6()
    }

    /// Whether an address lies in it.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        address.is_ipv6() == self.is_ipv6()
            && Self::new(address, self.length).is_ok_and(|network| network == *self)
    }

    /// Ones where bits count.
    pub(crate) fn mask(&self) -> Vec<u8> {
        let bytes = if self.is_ipv6() { 16 } else { 4 };
        let ones = usize::from(self.length);
        (0..bytes)
            .map(|byte| match ones.saturating_sub(byte * 8) {
                0 => 0,
                few @ 1..8 => !(0xff_u8 >> few),
                _ => 0xff,
            })
            .collect()
    }
}

impl FromStr for Prefix {
    type Err = NoPrefix;

    fn from_str(text: &str) -> Result<Self, NoPrefix> {
        let wrong = || NoPrefix(text.to_owned());
        let (address, length) = text.split_once('/').ok_or_else(wrong)?;
        let address = address.parse().map_err(|_| wrong())?;
        let length = length.parse().map_err(|_| wrong())?;
        Self::new(address, length)
    }
}

impl fmt::Display for Prefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.address, self.length)
    }
}
